import ArgumentParser
import DockerSchema
import HostCheck

/// The last step of `init` and `join`. It never fails, because the node is a member whatever it finds, and it writes to
/// standard error, because scripts read the token from standard output.
struct NewNodeCheck: ParsableArguments {
    @Flag(help: "Do not test this node's traffic, firewall and programs afterwards") var noCheck = false

    func run(_ engine: EngineClient, hasPeers: Bool) async {
        if noCheck { return }
        var (passed, findings): ([String], [MachineFinding]) = ([], [])
        do {
            if case .socket = engine.endpoint {
                let info: Docker.Info = try await NewNodeCheck.get(["info"], engine)
                // A socket may be forwarded from another machine, or mounted into a container.
                if info.Name == HostReader.hostname {
                    let host = HostReader(stateFolder: info.DockerRootDir).read()
                    passed = host.passedChecks
                    findings = host.findings(ofNewNodeAt: info.Swarm.NodeAddr).map {
                        MachineFinding(
                            severity: $0.severity == .note ? .note : .warning, message: $0.message, remedy: $0.remedy)
                    }
                }
            } else {
                findings = [.untested("its firewall and programs are on another machine")]
            }
            if hasPeers {
                let paths = try await NewNodePaths.settled {
                    try await NewNodeCheck.get(["swarm", "network", "check"], engine)
                }
                if let success = paths?.success { passed.insert(success, at: 0) }
                findings += paths?.findings ?? []
            }
        } catch {
            findings.append(.untested("\(error)"))
        }
        if !passed.isEmpty { Console.error("Checks passed: " + passed.joined(separator: "; ")) }
        for finding in findings { Console.error(finding.text) }
    }

    private static func get<Value: Decodable>(_ path: [String], _ engine: EngineClient) async throws -> Value {
        let answer = try await engine.answer("GET", path, within: NewNodePaths.timeoutSeconds)
        return try await engine.decoded(answer, as: Value.self)
    }
}
