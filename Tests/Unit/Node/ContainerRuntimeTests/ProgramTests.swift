import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives
import Testing

extension ContainerLaneTests {
    /// Additional programs run in a container (exec), with their own streams.
    @Suite(.serialized) struct Programs {
        private func container(
            _ name: String, _ fixture: Fixture, _ change: (inout ContainerConfiguration) -> Void = { _ in }
        ) async throws -> Container {
            var configuration = try fixture.configuration(name, ["sleep", "1000"])
            change(&configuration)
            let container = try await fixture.runtime.create(configuration)
            try await container.start()
            return container
        }

        @Test func bytesPassThroughPipesAndTheExitCodeIsReturned() async throws {
            let fixture = try Fixture("run-pipes")
            let container = try await container("pipes", fixture)
            var request = ProgramRequest(arguments: ["sh", "-c", "cat; echo $X $(id -un) $(pwd) >&2; exit 5"])
            request.environment = ["X=y"]
            request.user = "app"
            request.workingDirectory = "/etc"
            (request.input, request.output, request.error) = (true, true, true)
            let program = try await container.run(request)
            guard case .pipes(var input, let output, let error) = program.streams else {
                Issue.record("no pipes")
                return
            }
            #expect(try await container.processes().contains(program.pid))
            let sent = (0..<600_000).map { UInt8(truncatingIfNeeded: $0 &* 17 >> 2) }
            let reader = try ByteStream(output)
            async let received = reader.read()
            try await ByteStream(input).write(sent)
            input = nil
            #expect(try await received == sent)
            #expect(try await ByteStream(error).text() == "y app /etc\n")
            #expect(try await program.wait() == 5)
            try await container.remove()
        }

        @Test func anExecGetsATerminalFromTheContainersDevpts() async throws {
            let fixture = try Fixture("run-terminal")
            let container = try await container("terminal", fixture)
            var request = ProgramRequest(arguments: [
                "sh", "-c",
                "busybox tty; busybox stty size; stat -c %U $(busybox tty); read x; busybox stty size; exec sleep 1000",
            ])
            request.terminal = true
            request.terminalSize = TerminalSize(columns: 100, rows: 30)
            request.user = "app"
            (request.input, request.output) = (true, true)
            let program = try await container.run(request)
            guard case .terminal(let descriptor) = program.streams else {
                Issue.record("no terminal")
                return
            }
            let terminal = try ByteStream(descriptor)
            #expect(try await terminal.text(until: "app\r\n") == "/dev/pts/0\r\n30 100\r\napp\r\n")
            try program.resize(columns: 90, rows: 20)
            try await terminal.write(Array("\r".utf8))
            #expect(try await terminal.text(until: "90\r\n").hasSuffix("20 90\r\n"))
            try await terminal.write([3])
            #expect(try await program.wait() == 130)
            try await container.remove()
        }

        @Test func aDetachedExecKeepsRunningWithoutAClient() async throws {
            let fixture = try Fixture("run-detached")
            let container = try await container("detached", fixture)
            var silent = ProgramRequest(arguments: [
                "sh", "-c", "echo unheard; while ! [ -e /go ]; do sleep 0.01; done",
            ])
            var shown = silent
            shown.terminal = true
            // More output than a terminal buffers without a reader.
            shown.arguments = ["sh", "-c", "seq 100000; touch /shown; exec sleep 1000"]
            silent.user = "root"
            let first = try await container.run(silent)
            let second = try await container.run(shown)
            guard case .running(let again) = try await Fixture.makeRuntime(fixture.folder).reconnect("detached") else {
                Issue.record("it was not found")
                return
            }
            #expect(try await Set(again.processes()).isSuperset(of: [container.pid, first.pid, second.pid]))
            let look = try await again.exec(
                ["sh", "-c", "while ! [ -e /shown ]; do sleep 0.01; done; touch /go"], timeout: .seconds(20))
            #expect(look.exitCode == 0)
            #expect(try await first.wait() == 0)
            try await container.kill()
            #expect(try await second.wait() == 137)
            try await container.remove()
        }

        @Test func aProgramThatCannotRunIsNamed() async throws {
            let fixture = try Fixture("run-missing")
            let container = try await container("missing", fixture)
            var request = ProgramRequest(arguments: ["nope"])
            request.output = true
            let failure = await #expect(throws: LaunchFailure.self) { _ = try await container.run(request) }
            #expect(failure?.exitCode == 127)
            try await container.pause()
            await #expect(throws: Failure.self) { _ = try await container.run(request) }
            try await container.remove()
        }

        /// The container's seccomp filter also applies to a privileged program.
        @Test(arguments: [true, false]) func aPrivilegedExecIsStillSubjectToSeccomp(hasFilter: Bool) async throws {
            let fixture = try Fixture("run-privileged")
            let container = try await container("privileged", fixture) { if !hasFilter { $0.seccompFilter = [] } }
            var request = ProgramRequest(arguments: ["sh", "-c", "mkdir -p /m && mount -t tmpfs x /m && echo mounted"])
            (request.output, request.error) = (true, true)
            for isPrivileged in [true, false] {
                request.isPrivileged = isPrivileged
                let program = try await container.run(request)
                guard case .pipes(_, let output, _) = program.streams else {
                    Issue.record("the program has no pipes")
                    continue
                }
                #expect(try await ByteStream(output).text() == (isPrivileged && !hasFilter ? "mounted\n" : ""))
            }
            try await container.remove()
        }

        @Test func aMissingWorkingDirectoryFailsAndIsNotCreated() async throws {
            let fixture = try Fixture("run-folder")
            let container = try await container("folder", fixture)
            var request = ProgramRequest(arguments: ["true"])
            (request.output, request.workingDirectory) = (true, "/nowhere")
            let failure = await #expect(throws: LaunchFailure.self) { _ = try await container.run(request) }
            #expect(failure?.stage == "chdir")
            request = ProgramRequest(arguments: ["ls", "-d", "/nowhere"])
            request.output = true
            #expect(try await container.run(request).wait() != 0)
            try await container.remove()
        }

        /// The container's root user may mount, and replaces the device that opens a terminal.
        @Test func aReplacedTerminalDeviceIsNotUsed() async throws {
            let fixture = try Fixture("run-replaced")
            let container = try await container("replaced", fixture) {
                $0.capabilities = .all
                $0.seccompFilter = []
            }
            var request = ProgramRequest(arguments: ["true"])
            (request.terminal, request.output) = (true, true)
            for script in [
                "mount --bind /dev/zero /dev/pts/ptmx", "mount -t tmpfs x /dev/pts && ln -s /dev/zero /dev/pts/ptmx",
            ] {
                #expect(try await container.exec(["sh", "-c", script], timeout: .seconds(60)).exitCode == 0)
                let refusal = await #expect(throws: LaunchFailure.self) { _ = try await container.run(request) }
                #expect(
                    refusal?.stage == "open a terminal" && refusal?.exitCode == 125, "\(String(describing: refusal))")
            }
            try await container.remove()
        }
    }
}
