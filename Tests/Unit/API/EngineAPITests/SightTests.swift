import Access
import ClusterModel
import ClusterState
import Dockerfile
import EngineFakes
import Primitives
import Testing

@testable import EngineAPI
@testable import EngineCore
@testable import EnginePorts

/// What callers see of the routes that they may call.
@Suite struct SightTests {
    @Test(arguments: [
        "/services", "/tasks", "/secrets", "/configs", "/networks", "/volumes", "/containers/json",
        "/events?until=1790000000",
    ])
    func listsHaveOnlyTheCallersStacks(path: String) async throws {
        try await TwoTeams.serve { teams async throws in
            for role in TwoTeams.Role.allCases {
                let text = try await teams.text(role, "GET \(path)")
                #expect(text.contains("shop") == (role != .stranger), "\(role): \(text)")
                #expect(text.contains("bank") == [.stranger, .observer, .admin].contains(role), "\(role): \(text)")
            }
        }
    }

    /// The deployer asks first, so that the cache of encoded objects has the whole ones.
    @Test(arguments: [
        "/services", "/services/shop_web", "/services/shop_web/revisions", "/stacks/shop/revisions", "/tasks",
        "/tasks/TASK",
        "/configs", "/configs/shop_conf", "/volumes", "/volumes/shop_data", "/containers/json", "/containers/box/json",
        "/containers/far/json",
    ])
    func viewersGetNoSecrets(path: String) async throws {
        try await TwoTeams.serve { teams async throws in
            let request = "GET " + path.replacing("TASK", with: teams.task)
            // The data of configs is in base64.
            let secret = path.hasPrefix("/configs") ? "aHVudGVyMg" : TwoTeams.password
            for role in [TwoTeams.Role.deployer, .viewer, .observer, .admin] {
                let text = try await teams.text(role, request)
                #expect(text.hasPrefix("HTTP/1.1 200") && text.contains("shop"), "\(role): \(text)")
                #expect(text.contains(secret) == [.deployer, .admin].contains(role), "\(role): \(text)")
            }
        }
    }

    @Test(arguments: ["services", "tasks", "secrets", "networks", "events"])
    func filtersConfirmNoHiddenLabel(path: String) async throws {
        try await TwoTeams.serve { teams async throws in
            for (label, status) in [("db.password=guess", 403), ("db.password", 200), ("tier=web", 200)] {
                let filters = TestClient.escaped(#"{"label":["\#(label)"]}"#)
                #expect(
                    try await teams.status(.viewer, "GET /\(path)?until=1&filters=\(filters)") == status, "\(label)")
            }
        }
    }

    @Test func anotherStackLearnsASecretsHashOnlyIfItMayMountIt() async throws {
        try await TwoTeams.serve { teams async throws in
            let hash = "f52fbd32"
            let secret =
                #"{"Name":"shop_pw-\#(hash)","Labels":{"com.docker.stack.namespace":"shop"},"Data":"aHVudGVyMg=="}"#
            #expect(try await teams.status(.deployer, "POST /secrets/create", secret) == 201)
            let id = try #require(try await teams.cluster.tables().secret(named: "shop_pw-" + hash)).id
            let service = """
                {"Name":"bank_a","Labels":{"com.docker.stack.namespace":"bank"},"TaskTemplate":{"ContainerSpec":
                {"Image":"bank/web:1","Secrets":[{"SecretID":"\(id)","File":{"Name":"pw"}}]}}}
                """
            let refusal = try await teams.text(.stranger, "POST /services/create", service)
            #expect(refusal.hasPrefix("HTTP/1.1 403") && refusal.contains("shop_pw-") && !refusal.contains(hash))

            let allowance = #"{"Add":{"secret":["shop_pw-\#(hash)"]}}"#
            #expect(try await teams.status(.admin, "POST /stacks/bank/policy", allowance) == 200)
            #expect(try await teams.status(.stranger, "POST /services/create", service) == 201)
            for request in ["GET /secrets", "GET /stacks/bank/policy", "GET /services/bank_a"] {
                #expect(try await teams.text(.stranger, request).contains(hash), "\(request)")
                let shown = try await teams.text(.observer, request)
                #expect(shown.contains("shop_pw-") && !shown.contains(hash), "\(shown)")
            }
        }
    }

    @Test func onlyAdministratorsGetJoinTokens() async throws {
        try await TwoTeams.serve { teams async throws in
            for role in TwoTeams.Role.allCases {
                #expect(try await teams.text(role, "GET /swarm").contains("SWMTKN") == (role == .admin), "\(role)")
            }
        }
    }

    @Test func deployersSeeTheirOwnImagesAndViewersNone() async throws {
        try await TwoTeams.serve { teams async throws in
            for role in TwoTeams.Role.allCases {
                let text = try await teams.text(role, "GET /images/json")
                #expect(text.contains("shop/web") == [.deployer, .admin].contains(role), "\(role): \(text)")
            }
        }
    }

    @Test(arguments: ["box", "far"])
    func privilegedExecsAreForAdministrators(container: String) async throws {
        try await TwoTeams.serve { teams async throws in
            let request = "POST /containers/\(container)/exec"
            let (usual, privileged) = (#"{"Cmd":["id"]}"#, #"{"Cmd":["id"],"Privileged":true}"#)
            #expect(try await teams.status(.deployer, request, usual) == 201)
            #expect(try await teams.status(.deployer, request, privileged) == 403)
            #expect(try await teams.status(.admin, request, privileged) == 201)
        }
    }

    @Test func aBuilderLearnsTheWholeAuthor() throws {
        for var caller in TwoTeams.Role.allCases.map(\.caller) {
            (caller.author.commit, caller.user) = ("abc", nil)
            let text = try #require(try ForwardedCaller.text(of: caller, isForBuilder: true))
            #expect(try ForwardedCaller.caller(in: text) == caller)
            #expect(try (ForwardedCaller.text(of: caller) == nil) == caller.isAdministrator)
        }
    }

    @Test func clientsCannotNameTheirCaller() async throws {
        try await TwoTeams.serve { teams async throws in
            let text = try #require(try ForwardedCaller.text(of: TwoTeams.Role.deployer.caller))
            for container in ["box", "far"] {
                let answer = try await teams.text(
                    .viewer, "GET /containers/\(container)/json", headers: "\(ForwardedCaller.header): \(text)\r\n")
                #expect(answer.hasPrefix("HTTP/1.1 200") && !answer.contains(TwoTeams.password), "\(answer)")
            }
        }
    }

    @Test func aNodeAnswersOneRequestForEachForwardedConnection() async throws {
        try await TwoTeams.serve { teams async throws in
            let connection = try RawConnection(teams.workerSocket)
            let requests = ["GET /containers/far/json", "POST /containers/far/rename?name=moved"]
            await connection.send(Array(requests.map { "\($0) HTTP/1.1\r\nHost: x\r\n\r\n" }.joined().utf8))
            _ = await connection.rest()
            #expect(await teams.farContainers.containers().map(\.name) == ["far"])
        }
    }

    @Test func buildsOfDeployersHaveTheScopeOfTheirStack() async throws {
        try await TwoTeams.serve { teams async throws in
            for (role, query) in [
                (TwoTeams.Role.deployer, "?t=shop/a"), (.stranger, "?t=bank-a"), (.deployer, ""), (.admin, ""),
            ] {
                _ = try await teams.text(role, "POST /build" + query)
            }
            let scopes = teams.builds.orders.map { $0.confinement?.cacheScope }
            #expect(scopes == ["stack shop", "stack bank", "user deployer", nil])
            let check = try #require(teams.builds.orders.first?.confinement).checkImage
            try await check("shop/web:1")
            await #expect(throws: Failure.self) { try await check("bank/web:1") }
        }
    }

    /// The state knows none of these digests. The images of `shop` and `bank` have those of the digits 1 and 2.
    @Test func aDigestNeedsEvidenceThatItIsTheStacks() async throws {
        try await TwoTeams.serve { teams async throws in
            func digest(_ digit: String) -> String { "sha256:" + String(repeating: digit, count: 64) }
            func create(_ name: String, _ digest: String, by role: TwoTeams.Role = .deployer) async throws -> Int {
                let body = """
                    {"Name":"shop_\(name)","Labels":{"com.docker.stack.namespace":"shop"},
                    "TaskTemplate":{"ContainerSpec":{"Image":"shop/app@\(digest)"}}}
                    """
                return try await teams.status(role, "POST /services/create", body)
            }
            #expect(try await create("a", digest("2")) == 403)
            #expect(try await create("a", digest("3")) == 403)
            #expect(
                try await teams.status(.deployer, "POST /images/create?fromImage=shop/app&tag=" + digest("2")) == 403)

            #expect(try await create("local", digest("1")) == 201)
            // The fake registry has this digest under every name.
            #expect(try await create("remote", digest("d")) == 201)
            let manifest = StoredManifest(bytes: [1], mediaType: "application/json")
            await teams.registry.addManifest(manifest, parts: [], to: "bank/files")
            #expect(try await create("kept", FakeRegistry.digest([1])) == 403)
            await teams.registry.addManifest(manifest, parts: [], to: "shop/app")
            #expect(try await create("kept", FakeRegistry.digest([1])) == 201)
            #expect(try await create("given", digest("3"), by: .admin) == 201)
            #expect(try await create("again", digest("3")) == 201)
        }
    }

    @Test func theRegistryKeepsTheBlobsOfStacksApart() async throws {
        try await TwoTeams.serve { teams async throws in
            let digest = FakeRegistry.digest(Array("layer".utf8))
            #expect(
                try await teams.status(.stranger, "POST /v2/bank/web/blobs/uploads/?digest=\(digest)", "layer") == 201)
            #expect(try await teams.status(.stranger, "HEAD /v2/bank/web/blobs/\(digest)") == 200)
            #expect(try await teams.status(.deployer, "HEAD /v2/shop/web/blobs/\(digest)") == 404)
            #expect(try await teams.status(.deployer, "POST /v2/shop/web/blobs/uploads/?mount=\(digest)") == 202)
            let manifest =
                #"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","layers":[],"#
                + #""config":{"mediaType":"text/plain","digest":"\#(digest)","size":5}}"#
            #expect(try await teams.status(.deployer, "PUT /v2/shop/web/manifests/2", manifest) == 400)
            #expect(try await teams.status(.stranger, "PUT /v2/bank/web/manifests/2", manifest) == 201)
            for path in ["manifests/2", "tags/list", "blobs/\(digest)", "referrers/\(digest)"] {
                #expect(try await teams.status(.deployer, "GET /v2/bank/web/\(path)") == 403, "\(path)")
            }
            #expect(try await !teams.text(.deployer, "GET /v2/_catalog").contains("bank"))
        }
    }
}
