import ClusterModel
import ClusterState
import EngineFakes
import Testing

@testable import StackClient
@testable import SwarmClient

@Suite struct DaemonRestartTests {
    /// Runs swarmctl through a proxy that closes the connection at the first request that contains the trigger. Prints
    /// the number of writes that swarmctl sent.
    private static let proxy = """
        import os, socket, subprocess, sys, threading
        trigger, daemon, writes = [sys.argv[1].encode()], os.environ["DOCKER_HOST"][len("unix://"):], []
        def copy(source, target):
            try:
                while data := source.recv(65536):
                    if data.startswith(b"POST "): writes.append(data)
                    if trigger and data.startswith((b"GET ", b"POST ")) and trigger[0] in data.split(b"\\r")[0]:
                        trigger.clear()
                        break
                    target.sendall(data)
                source.shutdown(socket.SHUT_RDWR)
            except OSError: pass
        def serve():
            while True:
                client, server = listener.accept()[0], socket.socket(socket.AF_UNIX)
                server.connect(daemon)
                for pair in (client, server), (server, client): threading.Thread(target=copy, args=pair, daemon=True).start()
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(daemon + "2")
        listener.listen()
        threading.Thread(target=serve, daemon=True).start()
        status = subprocess.call(sys.argv[2:], env={"DOCKER_HOST": "unix://" + daemon + "2"})
        print(len(writes), "written", flush=True)
        os._exit(status)
        """

    private func run(_ command: String, breakingAt trigger: String) async throws -> CommandLineTool.Output {
        try await FakeEngine.serve { engine in
            let swarmctl = CommandLineTool.swarmctl
            try #require(
                try await swarmctl("service", "create", "-d", "--name", "web", "web:1", on: engine).status == 0)
            return try await CommandLineTool(path: "/usr/bin/python3").run(
                ["-c", Self.proxy, trigger, swarmctl.path] + command.split(separator: " ").map(String.init), on: engine)
        }
    }

    @Test func aWaitContinuesAfterALostConnection() async throws {
        let output = try await run("service scale web=2", breakingAt: "/tasks")
        #expect(output.status == 0 && output.stdout.contains("web: 2 running after"), "\(output)")
        #expect(output.stderr == "The daemon is away: trying again for 30 s\n")
        #expect(output.stdout.hasSuffix("\n1 written\n"))
    }

    @Test func aWriteWithAnUnknownOutcomeIsNotRepeated() async throws {
        let output = try await run("service update --env-add A=1 web", breakingAt: "/update")
        #expect(output.status == 4 && output.stdout == "1 written\n", "\(output)")
        #expect(output.stderr.contains("\nThe request may have been carried out, so it was not sent again\n"))
        #expect(output.stderr.contains("\ninterrupted: service web may have been changed"), "\(output)")
    }

    @Test func aMissingSocketMeansThatTheRequestWasNotSent() async throws {
        try await FakeEngine.serve { engine in
            let client = try EngineClient(host: "unix://\(engine.socketPath).gone", environment: [:])
            let failure = await #expect(throws: CommandFailure.self) { try await client.send("POST", ["swarm"]) }
            #expect(failure?.disconnection == .beforeRequest)
        }
    }

    @Test func onlyADaemonThatHasAnsweredIsAwaitedAndNotForever() {
        let start = ContinuousClock.now
        var outage = DaemonOutage()
        func decision(_ disconnection: Disconnection, isRead: Bool, after seconds: Int = 0) -> DaemonOutage.Decision {
            outage.on(disconnection, isRead: isRead, now: start + .seconds(seconds))
        }
        #expect(decision(.beforeRequest, isRead: true) == .fail)
        outage.onAnswer()
        #expect(decision(.duringRequest, isRead: false) == .fail)
        #expect(decision(.duringRequest, isRead: true) == .retry(isFirst: true))
        #expect(decision(.beforeRequest, isRead: false, after: 29) == .retry(isFirst: false))
        #expect(decision(.beforeRequest, isRead: true, after: 30) == .fail)
        outage.onAnswer()
        #expect(decision(.beforeRequest, isRead: true, after: 31) == .retry(isFirst: true))
    }
}
