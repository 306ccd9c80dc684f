import Primitives
import Testing

@testable import Dockerfile

@Suite struct PlanTests {
    private static let stages = """
        ARG VERSION=1
        FROM base:$VERSION AS build
        FROM build AS test
        FROM other AS unused
        FROM scratch
        COPY --from=build /a /a
        RUN --mount=from=tools,target=/t x
        """

    @Test func onlyStagesNeededByTheTargetAreBuilt() throws {
        let whole = try plan(Self.stages)
        #expect(whole.needed == [0, 3] && whole.target == 3)
        #expect(whole.stages[0].base == .image("base:1") && whole.stages[3].base == .scratch)
        #expect(try plan(Self.stages) { $0.target = "test" }.needed == [0, 1])
        #expect(try plan(Self.stages) { $0.target = "2" }.needed == [2])
        #expect(
            fault(Self.stages) { $0.target = "x" }.contains(
                "target stage \"x\" could not be found: there are build, test"))
    }

    @Test func stagesMayNotWaitForEachOther() {
        let text = "FROM a AS x\nCOPY --from=y /a /\nFROM a AS y\nCOPY --from=x /a /"
        #expect(fault(text).hasPrefix("Dockerfile:2:1: circular dependency detected on stage: "), "\(fault(text))")
    }

    @Test func aNumericFromIsAStageIndexAndNotAnImage() throws {
        let text = "FROM a\nFROM b\nCOPY --from=2 /x /"
        #expect(fault(text) == "Dockerfile:3:6: invalid stage index 2: the file's stages are 0 to 1")
        #expect(try plan(text) { $0.contextNames = ["2"] }.needed == [1])
    }

    @Test func theCheckDirectiveSkipsOrEscalatesUndefinedVariables() throws {
        func warnings(_ text: String) throws -> [String] {
            let plan = try plan(text)
            var scope = StageScope(
                plan, BuildOptions(), environment: [], workingDirectory: "", user: "", shell: [])
            for instruction in plan.stages[0].instructions { _ = try scope.step(for: instruction) }
            return scope.warnings.map(\.check)
        }
        let text = "FROM a\nENV A=$none"
        #expect(try warnings(text) == ["UndefinedVar"])
        #expect(try warnings("# check=skip=UndefinedVar\n" + text).isEmpty)
        #expect(fault("# check=error=true\n" + text).contains("3:7: UndefinedVar: "))
    }

    @Test func aCheckFindsTheUndefinedVariablesThatABuildFinds() throws {
        let text = """
            FROM base AS first
            ARG A=1
            ENV B=$A C=$HOME D=$typo
            FROM first
            LABEL a=$A b=$B e=$tpyo path=$PATH
            FROM unknown AS unused
            LABEL a=$whatever
            FROM unknown AS other
            COPY --from=1 /a /a
            LABEL a=$whatever
            """
        func undefined(_ environments: [String: [String]]) throws -> [Int] {
            try plan(text).warnings(BuildOptions(), environments: environments).map(\.place.line)
        }
        #expect(try undefined(["base": ["HOME=/"]]) == [3, 5])
        #expect(try undefined(["base": [], "unknown": []]) == [3, 3, 5, 10])
        // A base image with an unknown environment may define the variables.
        #expect(try undefined([:]).isEmpty)
        #expect(throws: DockerfileError.self) {
            try plan("# check=error=true\nFROM scratch\nLABEL a=$b").warnings(BuildOptions(), environments: [:])
        }
    }

    @Test func argumentsHaveTheirScopes() throws {
        let text = "ARG A=1\nARG B=2\nFROM x:$A\nARG A\nARG C=$A$B\nARG TARGETARCH\nRUN x"
        let run = try #require(try steps(text).last?.run)
        #expect(run.environment == ["A=1", "C=1", "TARGETARCH=amd64"])
        let given = try steps(text) { $0.arguments = ["A": "9", "http_proxy": "p", "typo": ""] }.last
        #expect(given?.run?.environment.prefix(2) == ["A=9", "C=9"])
        // Some programs read the uppercase name, others the lowercase one.
        #expect(given?.run?.proxies == ["HTTP_PROXY=p", "http_proxy=p"])
        #expect(given?.history == "RUN |3 A=9 C=9 TARGETARCH=amd64 /bin/sh -c x")
        #expect(
            try plan(text) { $0.arguments = ["A": "9", "http_proxy": "p", "typo": ""] }.unusedArguments == ["typo"])
        #expect(fault("FROM $none").contains("1:6: base name ($none) should not be blank"))
    }

    @Test func envExpandsValuesFromBeforeTheInstruction() throws {
        let found = try steps("FROM a\nENV a=hello\nENV a=bye b=$a\nENV c=$a", on: ["PATH=/bin"])
        #expect(found[1].changes == [.environment(name: "a", value: "bye"), .environment(name: "b", value: "hello")])
        #expect(found[2].changes == [.environment(name: "c", value: "bye")])
        #expect(
            try steps("FROM a\nENV PATH=/x:$PATH", on: ["PATH=/bin"])[0].changes
                == [.environment(name: "PATH", value: "/x:/bin")])
    }

    @Test func metadataInstructionsChangeTheImageConfig() throws {
        let found = try steps(
            """
            FROM a
            WORKDIR /a
            USER 5
            WORKDIR b/../c
            EXPOSE 80 53/udp 8000-8001
            VOLUME ["/x y"]
            ENTRYPOINT ["e"]
            CMD c
            LABEL "a b"="c d" e=f
            STOPSIGNAL SIGINT
            ONBUILD COPY . /src
            """)
        #expect(found[0].work == .makeFolder("/a", owner: "") && found[2].work == .makeFolder("/a/c", owner: "5"))
        #expect(found[3].changes == [.expose(["80/tcp", "53/udp", "8000/tcp", "8001/tcp"])])
        #expect(found[4].changes == [.volumes(["/x y"])])
        #expect(found[5].changes == [.entrypoint(["e"]), .command(nil)])
        #expect(found[6].changes == [.command(["/bin/sh", "-c", "c"])])
        #expect(found[7].changes == [.label(name: "a b", value: "c d"), .label(name: "e", value: "f")])
        #expect(found[9].changes == [.onBuild("COPY . /src")])
    }

    /// Docker builds these, too.
    @Test(arguments: [
        ("8080:80", ["80/tcp"]), ("127.0.0.1:8080:80/UDP", ["80/udp"]), (":80", ["80/tcp"]), ("80/", ["80/tcp"]),
        ("90-91:80-81", ["80/tcp", "81/tcp"]),
    ])
    func portsOfTheHostAreLeftOut(text: String, ports: [String]) throws {
        let file = "FROM a\nEXPOSE \(text)"
        #expect(try steps(file)[0].changes == [.expose(ports)])
        let warnings = try ParsedDockerfile(file).warnings.map(\.check)
        #expect(warnings.contains("ExposeInvalidFormat") == text.contains(":"))
    }

    @Test func anEmptyWorkingDirectoryIsThePresentOne() throws {
        #expect(try steps("FROM a\nWORKDIR /a\nWORKDIR $none")[1].changes == [.workingDirectory("/a")])
    }

    @Test func healthcheckNoneAcceptsOptions() throws {
        let found = try steps("FROM a\nHEALTHCHECK --interval=5s NONE")
        #expect(found[0].changes == [.healthcheck(ImageHealthcheck(test: ["NONE"]))])
    }

    @Test func neededStagesMustMatchTheNodesPlatform() throws {
        #expect(try plan("FROM --platform=$BUILDPLATFORM a").stages.count == 1)
        #expect(fault("FROM --platform=linux/s390x a").contains("1:6: --platform=linux/s390x: images are built for"))
        #expect(platform.isMeant(by: "linux/x86_64") && !platform.isMeant(by: "windows/amd64"))
        // A stage that is not needed may be for another platform.
        let several = "FROM --platform=linux/arm64 a AS arm64\nFROM a AS amd64\nARG TARGETARCH\nFROM amd64"
        #expect(try plan(several).needed == [1, 2])
    }

    @Test func aNamedContextReplacesAStage() throws {
        let text = "FROM a AS build\nRUN x\nFROM scratch\nCOPY --from=build /a /"
        #expect(try plan(text).needed == [0, 1])
        let replaced = try plan(text) { $0.contextNames = ["build"] }
        #expect(replaced.needed == [1] && replaced.stage(named: "build") == nil)
    }

    @Test func specialBuildArgumentsConfigureTheBuilder() throws {
        let text = "ARG SOURCE_DATE_EPOCH=5\nFROM a AS last\nARG TARGETSTAGE\nRUN --mount=type=cache,target=/c x"
        #expect(try plan(text).sourceDateEpoch == "5")
        let run = try steps(text) {
            $0.arguments = ["BUILDKIT_CACHE_MOUNT_NS": "mine", "BUILDKIT_SANDBOX_HOSTNAME": "box"]
        }.last?.run
        guard case .cache(let cache)? = run?.mounts.first?.kind else {
            Issue.record("\(run as Any)")
            return
        }
        #expect(cache.id == "mine//c" && run?.hostname == "box" && run?.environment == ["TARGETSTAGE=last"])
        let old = "FROM a\nMAINTAINER me"
        #expect(try ParsedDockerfile(old, checks: "skip=all").warnings.isEmpty)
        #expect(throws: DockerfileError.self) { try ParsedDockerfile(old, checks: "error=true") }
    }

    /// An untrusted Dockerfile gets no more network access than the user allows for the build.
    @Test func aCommandHasTheNetworkOfItsBuildOrNone() throws {
        func network(_ wanted: String, in build: RunInstruction.Network) throws -> RunInstruction.Network? {
            try steps("FROM a\nRUN --network=\(wanted) x") { $0.network = build }[0].run?.network
        }
        #expect(try network("default", in: .none) == RunInstruction.Network.none)
        #expect(try network("default", in: .host) == .host && network("host", in: .host) == .host)
        #expect(try network("none", in: .host) == RunInstruction.Network.none)
        #expect(fault("FROM a\nRUN --network=host x").contains(":2:1: --network=host: a Dockerfile gets"))
        #expect(fault("FROM a\nRUN --network=host x") { $0.network = .none }.contains("--network=host: "))
    }

    @Test func cachesAreNamedAsForDocker() throws {
        #expect(try CacheLocation.read("a,b:1").map(\.reference) == ["a", "b:1"])
        let max = try CacheLocation.read("type=registry,ref=r:5000/c,mode=max,ignore-error=true", isTarget: true)
        #expect(max.count == 1 && max[0].reference == "r:5000/c" && max[0].hasAllStages && max[0].mayFail)
        #expect(try CacheLocation.read("type=inline", isTarget: true).first?.reference == nil)
        for text in ["type=local,src=x", "type=registry", "type=inline", "type=registry,ref=a,mode=max", "ref=a"] {
            #expect(throws: Failure.self, "\(text)") { try CacheLocation.read(text) }
        }
    }

    @Test(
        arguments: [
            ("755", 0o644, false, 0o755), ("u=rwX,go=rX", 0o600, false, 0o644), ("u=rwX,go=rX", 0o600, true, 0o755),
            ("a+x", 0o644, false, 0o755), ("go-rwx", 0o777, false, 0o700), ("u+s,+t", 0o755, false, 0o5755),
            ("g=u", 0o640, false, 0o660), ("=r", 0o777, false, 0o444),
        ] as [(String, UInt32, Bool, UInt32)])
    func octalAndSymbolicModesAreApplied(text: String, mode: UInt32, isFolder: Bool, result: UInt32) {
        #expect(ModeChange(text)?.applied(to: mode, isFolder: isFolder) == result)
    }

    @Test func gitURLsAreRecognizedAndParsed() {
        #expect(GitAddress("https://x.org/a.git#v1:d") != nil && GitAddress("https://x.org/a.tar.gz") == nil)
        #expect(GitAddress("git@x.org:a.git#:d")?.folder == "d" && GitAddress("git@x.org:a.git#:d")?.reference == nil)
        #expect(GitAddress("github.com/a/b") == nil && GitAddress("github.com/a/b", allowsShort: true) != nil)
        let query = GitAddress("https://x.org/a.git?tag=v1&subdir=a%20b&submodules=0")
        #expect(query?.remote == "https://x.org/a.git" && query?.reference == "refs/tags/v1" && query?.folder == "a b")
        #expect(query?.hasSubmodules == false && query?.commit == nil)
        // An unknown query belongs to the server and stays in the URL.
        #expect(GitAddress("https://x.org/a.git?key=1")?.remote == "https://x.org/a.git?key=1")
        let timed = GitAddress("https://x.org/a.git?branch=b&commit=abc1&mtime=commit&fetch-by-commit=true")
        #expect(timed?.remote == "https://x.org/a.git" && timed?.reference == "abc1" && timed?.hasCommitTimes == true)
        #expect(GitAddress("https://x.org/a.git?tag=v1&depth=1")?.unknownOption == "depth=1")
        let commit = String(repeating: "a1", count: 20)
        #expect(GitAddress("https://x.org/a.git?branch=b&commit=\(commit)")?.commit == commit)
        #expect(GitAddress("https://x.org/a.git#\(commit)")?.commit == commit)
    }
}
