import AccessSchema
import Testing

@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

struct SSHLoginTests {
    @Test func onlyTheDaemonsStreamAndPushesAreServed() {
        #expect(SSHRequest("docker system dial-stdio") == .dial && SSHRequest("swarmctl system dial-stdio") == .dial)
        #expect(SSHRequest("git-receive-pack '/shop'") == .push(repository: "/shop"))
        #expect(SSHRequest("git receive-pack shop") == .push(repository: "shop"))
        #expect(SSHRequest("") == .greeting)
        for command in [
            "sh", "docker ps", "swarmctl system dial-stdio --host unix:///x", "docker -H unix:///x system dial-stdio",
            "docker system dial-stdio; id", "git-receive-pack", "git-receive-pack 'a' b", "git-upload-pack 'shop'",
        ] {
            #expect(SSHRequest(command) == nil, "\(command)")
        }
    }

    @Test func theLineForSSHDHasNoTextOfTheClient() throws {
        let text = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAICgnMWKumZkGCEmKBlWgFRNV2nsG9MufBlGqvw5EZ0kq"
        let key = try SSHPublicKey(parsing: text + " \"; id")
        #expect(
            try SSHKeysCommand.line(for: key, program: "/bin/swarmctl", socket: "/s")
                == "restrict,command=\"/bin/swarmctl system ssh-command --socket /s SHA256:tpKe/Ayd0GH3YwodJUFdyfNihufEOl1/cT/ykjRJI7U\" "
                + text)
        #expect(throws: CommandFailure.self) { try SSHKeysCommand.line(for: key, program: "/a b", socket: "/s") }
    }

    @Test func validities() throws {
        #expect(try ["90d", "1h30m", "never"].map { try UserCommand.seconds($0, of: "-") } == [7_776_000, 5400, 0])
        for text in ["0s", "90", "-1h", "soon", ""] {
            #expect(throws: CommandFailure.self) { try UserCommand.seconds(text, of: "-") }
        }
    }
}
