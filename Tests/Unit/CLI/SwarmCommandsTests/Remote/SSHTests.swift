import EngineFakes
import Foundation
import Testing

@testable import StackClient
@testable import SwarmClient

/// A folder with a stand-in for `ssh`, which records its arguments and runs the remote command on this machine.
struct StandInSSH {
    let folder: String

    /// - Parameter script: replaces the remote command.
    init(_ engine: FakeEngine, script: String? = nil) throws {
        folder = URL(fileURLWithPath: engine.socketPath).deletingLastPathComponent().path
        let programs = URL(fileURLWithPath: CommandLineTool.swarmctl.path).deletingLastPathComponent().path
        let text = """
            #!/bin/sh
            echo "$*" >>"\(folder)/logins"
            while [ "$1" != -- ]; do shift; done
            shift 2
            export PATH="\(programs):$PATH" SWARM_HOST="unix://\(engine.socketPath)"
            \(script ?? "exec \"$@\"")
            """
        try ScriptFile.write(text, to: "\(folder)/ssh")
    }

    var environment: [String: String] { ["PATH": "\(folder):/usr/bin:/bin", "DOCKER_HOST": "ssh://me@node:2222"] }

    var logins: [Substring] {
        ((try? String(contentsOfFile: "\(folder)/logins", encoding: .utf8)) ?? "").split(separator: "\n")
    }
}

@Suite(.timeLimit(.minutes(5))) struct SSHTests {
    private let swarmctl = CommandLineTool.swarmctl

    @Test(arguments: [
        ("ssh://node", "-- node"), ("ssh://me@node:22/", "-l me -p 22 -- node"),
        ("ssh://me@corp@[fd00::1]:2", "-l me@corp -p 2 -- fd00::1"),
    ])
    func anAddressBecomesArguments(address: String, expected: String) throws {
        let line = try SSHDestination(address).arguments.joined(separator: " ")
        #expect(line.hasSuffix("=no \(expected) swarmctl system dial-stdio"))
    }

    @Test(arguments: [
        "", "-v", "me@-v", "-v@node", "@node", "me:secret@node", "node:0", "node:65536", "node:", "node/path", "a b",
        "a;b", "$(a)@node", "[node]", "[::1]2",
    ])
    func anInvalidAddressIsRefused(rest: String) {
        #expect(throws: CommandFailure.self) { try SSHDestination("ssh://" + rest) }
    }

    @Test func aCommandWithSeveralConnectionsLogsInOnce() async throws {
        try await FakeEngine.serve { engine in
            let ssh = try StandInSSH(engine, script: "echo Welcome; exec \"$@\"")
            let output = try await swarmctl(
                "run", "--rm", "-i", "web:1", "sh", "-c", "cat; exit 3", on: engine, input: "there\n",
                environment: ssh.environment)
            #expect(output.status == 3 && output.stdout == "there\n", "\(output)")
            #expect(ssh.logins.count == 1)
            #expect(ssh.logins.first?.hasSuffix("-l me -p 2222 -- node swarmctl system dial-stdio") == true)
        }
    }

    @Test(arguments: ["", "Welcome\\nto this node"])
    func aNodeThatOnlyCopiesBytesIsReachedToo(banner: String) async throws {
        try await FakeEngine.serve { engine in
            let script = """
                printf '\(banner)'
                [ "$(wc -l <"${0%/*}/logins")" = 1 ] || exec "$@"
                printf 'HTTP/1.1 200 OK\\r\\n\\r\\n'
                """
            let ssh = try StandInSSH(engine, script: script)
            let output = try await swarmctl("node", "ls", on: engine, environment: ssh.environment)
            #expect(output.status == 0 && output.stdout.contains("n1") && ssh.logins.count > 1, "\(output)")
        }
    }

    @Test(arguments: [
        ("echo 'me@node: Permission denied (publickey).' >&2; exit 255", "the SSH login was refused"),
        ("echo 'Host key verification failed.' >&2; exit 255", "Run `ssh -p 2222 me@node`"),
        ("echo 'Connection refused' >&2; exit 255", "node: Connection refused\n"),
        ("echo 'Permission denied' >&2; exit 4", "usermod -aG swarm me"),
        ("SWARM_HOST=$SWARM_HOST.none; exec \"$@\"", "swarmd does not answer on node"),
        ("exec yes", "more than the limit of 65536 bytes"),
    ])
    func aFailedLoginIsExplainedAndNotRepeated(script: String, expected: String) async throws {
        try await FakeEngine.serve { engine in
            let ssh = try StandInSSH(engine, script: script)
            let output = try await swarmctl("service", "scale", "web=1", on: engine, environment: ssh.environment)
            #expect(output.status == 4 && output.stderr.contains(expected) && ssh.logins.count == 1, "\(output)")
        }
    }

    @Test func aMissingProgramIsLookedForOnceMore() async throws {
        try await FakeEngine.serve { engine in
            let ssh = try StandInSSH(engine, script: "PATH=/nowhere; exec \"$@\"")
            let output = try await swarmctl("service", "scale", "web=1", on: engine, environment: ssh.environment)
            #expect(output.status == 4 && output.stderr.contains("swarmctl is not installed on node"), "\(output)")
            #expect(ssh.logins.map { $0.hasSuffix(":/opt/bin swarmctl system dial-stdio") } == [false, true])
        }
    }

    @Test func aMissingSSHIsNamed() async throws {
        try await FakeEngine.serve { engine in
            let output = try await swarmctl("-H", "ssh://node", "info", on: engine, environment: ["PATH": "/nowhere"])
            #expect(output.status == 4 && output.stderr.contains("ssh is not in PATH"), "\(output)")
        }
    }

    @Test func anUnreadConnectionStallsNoOther() async throws {
        signal(SIGPIPE, SIG_IGN)
        let (listener, path) = try BlockingIO.listenPrivately()
        let (near, far) = try SSHProcess.socketPair()
        defer { shutdown(near, Int32(SHUT_RDWR)) }
        let link = SharedLink(input: near, output: near)
        Thread.detachNewThread { link.run() }
        Thread.detachNewThread { SharedLink(input: far, output: far).run(serving: path) }
        try await BlockingIO.run {
            func connection() throws -> (client: Int32, daemon: Int32) {
                let (client, carried) = try SSHProcess.socketPair()
                link.carry(carried)
                return (client, accept(listener, nil, nil))
            }
            let (slow, quick) = (try connection(), try connection())
            let bytes = (0..<3 * SSHLimits.windowBytes).map { UInt8($0 % 251) }
            for daemon in [slow.daemon, quick.daemon] {
                Thread.detachNewThread { _ = BlockingIO.write(bytes, to: daemon) }
            }
            for client in [quick.client, slow.client] {
                let isWhole = BlockingIO.read(exactly: bytes.count, from: client) == bytes
                #expect(isWhole)
            }
            // A half-close arrives as one, and a close as a hang-up.
            shutdown(quick.client, Int32(SHUT_WR))
            #expect(BlockingIO.read(upTo: 1, from: quick.daemon) == nil)
            #expect(BlockingIO.write([7], to: quick.daemon) && BlockingIO.read(upTo: 1, from: quick.client) == [7])
            close(slow.client)
            #expect(BlockingIO.wait(for: 0, of: slow.daemon, milliseconds: 60_000))
            for descriptor in [slow.daemon, quick.client, quick.daemon, listener] { close(descriptor) }
        }
    }
}
