import ClusterModel
import ClusterState
import EngineFakes
import Primitives
import Testing

/// The name of a stack's secret has a hash of its content, so no answer to another stack's deployer may confirm it.
@Suite struct GuessedNameTests {
    /// With the hash of `TwoTeams.password`.
    private static let hidden = "shop_pw-f52fbd32"

    private func spec(naming name: String, as kind: String) -> String {
        let isRoute = ["auth", "certificate"].contains(kind)
        let route = isRoute ? #","swarm.http":"bank.test","swarm.http.\#(kind)":"\#(name)""# : ""
        let reference = #"{"\#(kind)ID":"\#(SecretID(value: 9999))","\#(kind)Name":"\#(name)","File":{"Name":"pw"}}"#
        let files = isRoute ? "" : #","\#(kind)s":[\#(reference)]"#
        return #"{"Name":"bank_web","Labels":{"\#(ClusterTask.stackLabel)":"bank"\#(route)},"#
            + #""TaskTemplate":{"ContainerSpec":{"Image":"bank/web:1"\#(files)}}}"#
    }

    @Test(arguments: ["auth", "certificate", "Secret", "Config"])
    func rightAndWrongGuessesAreRefusedAlike(kind: String) async throws {
        try await TwoTeams.serve { teams async throws in
            let (labels, data) = ([ClusterTask.stackLabel: "shop"], Array(TwoTeams.password.utf8))
            let changes: [Change] = [
                .create(.secret(Secret(id: SecretID(value: 3000), name: Self.hidden, labels: labels, data: data))),
                .create(.config(Config(id: ConfigID(value: 3001), name: Self.hidden, labels: labels, data: data))),
            ]
            _ = try await teams.cluster.propose(Transaction(changes, time: teams.cluster.now()))
            let writes = ["auth", "certificate"].contains(kind) ? ["create", "bank_web/update?version=1"] : []
            for path in ["placement", "placement?refusals=1"] + writes {
                for name in [Self.hidden, "shop_pw-00000000", "bank_pw-00000000"] {
                    let service = spec(naming: name, as: kind)
                    let body = writes.contains(path) ? service : #"{"Services":[\#(service)]}"#
                    let answer = try await teams.text(.stranger, "POST /services/\(path)", body)
                    #expect(
                        answer.contains("\(name) is not the stack's") == name.hasPrefix("shop"), "\(path): \(answer)")
                }
            }
        }
    }
}
