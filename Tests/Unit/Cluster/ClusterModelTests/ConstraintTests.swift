import ClusterModel
import Primitives
import Testing

@Suite struct ConstraintTests {
    private static func node(
        _ labels: [String: String] = [:], engine: [String: String] = [:], address: String = "192.0.2.7"
    ) -> Node {
        Node(
            id: NodeID(value: 7), spec: NodeSpec(labels: labels, role: .worker),
            description: NodeDescription(hostname: "n1", resources: Resources(), engineLabels: engine),
            status: NodeStatus(state: .ready, address: address))
    }

    /// Each case has the input, its canonical form, and whether a node with the labels `zone=EU` and an empty `ssd`
    /// satisfies it.
    @Test(
        arguments: [
            ("node.labels.zone==eu", "node.labels.zone==eu", true),
            (" node.labels.zone != eu ", "node.labels.zone!=eu", false),
            ("node.labels.rack!=1", "node.labels.rack!=1", true),
            ("Node.Hostname == N1", "node.hostname==N1", true),
            ("node.ip==192.0.2.0/24", "node.ip==192.0.2.0/24", true),
            ("node.platform.arch==amd64", "node.platform.arch==amd64", true),
            ("node.labels.zone in (us, eu)", "node.labels.zone in (us, eu)", true),
            ("node.labels.zone in(us)", "node.labels.zone in (us)", false),
            ("node.labels.zone notin ( us ,asia )", "node.labels.zone notin (us, asia)", true),
            ("node.labels.rack notin (1, 2)", "node.labels.rack notin (1, 2)", true),
            ("node.ip in (10.0.0.0/8, 192.0.2.7)", "node.ip in (10.0.0.0/8, 192.0.2.7)", true),
            ("node.labels.ssd exists", "node.labels.ssd exists", true),
            ("node.labels.ssd notexists", "node.labels.ssd notexists", false),
            ("engine.labels.gpu exists", "engine.labels.gpu exists", false),
            // Label names that contain these keywords are parsed as in Docker.
            ("node.labels.exists==1", "node.labels.exists==1", false),
            ("node.labels.what exists!=1", "node.labels.what exists!=1", true),
        ] as [(String, String, Bool)])
    func aConstraintIsParsedPrintedAndEvaluated(text: String, written: String, isSatisfied: Bool) throws {
        let constraint = try Constraint(parsing: text)
        #expect(constraint.description == written)
        #expect(try Constraint(parsing: written) == constraint)
        #expect(constraint.isSatisfied(by: Self.node(["zone": "EU", "ssd": ""])) == isSatisfied)
    }

    @Test(
        arguments: [
            ("node.ip==2001:db8::/32", true), ("node.ip==2001:DB8:0::7", true), ("node.ip!=2001:db8::/32", false),
            ("node.ip in (10.0.0.0/8, fd00::/8)", false), ("node.ip==192.0.2.7", false),
        ] as [(String, Bool)])
    func nodeIPConstraintsMatchIPv6AddressesAndSubnets(text: String, isSatisfied: Bool) throws {
        #expect(try Constraint(parsing: text).isSatisfied(by: Self.node(address: "2001:db8::7")) == isSatisfied)
    }

    @Test(
        arguments: [
            ("node=foo", "has no operator: write KEY==VALUE"),
            ("node.id == ", "has no value after == (character 11)"),
            (
                " zone==eu",
                "asks for \"zone\", which is not one of node.id, node.hostname, node.ip, node.role, node.platform.os, "
                    + "node.platform.arch, node.labels.NAME, engine.labels.NAME (character 2)"
            ),
            ("node.labels.a in b", "has no list after in, as (A, B) (character 18)"),
            ("node.labels.a in (b", "has no ) at its end (character 20)"),
            ("node.labels.a in (b,, c)", "lacks a value (character 21)"),
            ("node.labels.a notin ()", "lacks a value (character 22)"),
            ("node.labels.a exists now", "has something after exists (character 22)"),
            ("node.role exists", "asks for what every node has: exists is for labels (character 11)"),
            ("rack in (1)", "asks for \"rack\", which is not one of"),
        ])
    func aSyntaxErrorIsReportedWithItsPosition(text: String, fault: String) {
        let failure = #expect(throws: Failure.self) { try Constraint(parsing: text) }
        #expect(failure?.message.hasPrefix("constraint \"\(text)\" \(fault)") == true, "\(failure?.message ?? "")")
        #expect(failure?.code == .invalidArgument)
    }
}

@Suite struct GenericResourceTests {
    @Test func resourcesAreReadAsDockerReadsThem() throws {
        #expect(
            try GenericResource.parse(["ssd=3", "gpu=GPU-1", "gpu=GPU-2"]) == [
                GenericResource(kind: "gpu", amount: .named(["GPU-1", "GPU-2"])),
                GenericResource(kind: "ssd", amount: .count(3)),
            ])
        for wrong in [
            ["gpu"], ["gpu="], ["=1"], ["gpu=1", "gpu=2"], ["gpu=1", "gpu=a"], ["gpu=a", "gpu=a"], ["a b=1"],
            ["gpu=-1"],
        ] {
            #expect(throws: Failure.self, "\(wrong)") { try GenericResource.parse(wrong) }
        }
    }

    @Test func resourcesBecomeEnvironmentVariables() {
        let named = GenericResource(kind: "nvidia-gpu", amount: .named(["GPU-1", "GPU-2"]))
        #expect(named.environmentVariable == "DOCKER_RESOURCE_NVIDIA-GPU=GPU-1,GPU-2")
        #expect(GenericResource(kind: "ssd", amount: .count(2)).environmentVariable == "DOCKER_RESOURCE_SSD=2")
    }
}
