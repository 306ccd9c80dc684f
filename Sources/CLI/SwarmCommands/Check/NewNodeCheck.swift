import ArgumentParser
import DockerSchema
import HostCheck
import MachineSetup
import SwarmClient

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
                // The leader sends a new manager the state over a connection of its own.
                let info: Docker.Info = try await NewNodeCheck.get(["info"], engine)
                if info.Swarm.ControlAvailable, info.Swarm.Cluster == nil {
                    findings.append(.unreachedManager(info.Swarm))
                }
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

/// The findings of a node that the cluster has admitted, but cannot work with.
extension MachineFinding {
    fileprivate static func unreachedManager(_ swarm: Docker.SwarmInfo) -> MachineFinding {
        MachineFinding(
            severity: .warning,
            message: "this manager has not received the cluster's state yet: the leader may not reach it at "
                + swarm.NodeAddr,
            remedy: "If `swarmctl node ls` on another manager shows it as Unreachable, open its TCP port for the other "
                + "nodes. If it is behind NAT, run `swarmctl node demote \(swarm.NodeID)` there and "
                + "`swarmctl leave --force` here, and join again with --advertise-addr PUBLIC_ADDRESS")
    }
}
