import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Testing

extension ContainerLaneTests {
    /// Attaching to the streams of a container's main process.
    @Suite(.serialized) struct Attaching {
        @Test func aSlowClientAppliesBackpressureAndLosesNoOutput() async throws {
            let fixture = try Fixture("attach")
            // More output than all pipe and socket buffers on the way can hold.
            let container = try await fixture.runtime.create(
                try fixture.configuration(
                    "big", ["sh", "-c", "echo late >&2; head -c 1500000 /dev/zero | tr '\\0' x; printf end; exit 3"]))
            let slow = try ByteStream(try await container.attach(input: false, output: true, error: true))
            do {
                let other = try await container.attach(input: false, output: true, error: false)
                try await container.start()
                #expect(try await container.wait(upTo: .milliseconds(300)) == nil)
                withExtendedLifetime(other) {}
            }
            let (output, error) = try ByteStream.streams(of: try await slow.read())
            #expect(output.count == 1_500_003)
            #expect(output.suffix(4).elementsEqual("xend".utf8))
            #expect(error == Array("late\n".utf8))
            #expect(try await container.wait().exitCode == 3)
            try await container.remove()
        }

        /// A fast program exits before the client has read a byte.
        @Test func outputReachesTheClientAfterTheContainerIsRemoved() async throws {
            let fixture = try Fixture("attach-late")
            let container = try await fixture.runtime.create(
                try fixture.configuration("late", ["sh", "-c", "head -c 60000 /dev/zero; head -c 60000 /dev/zero >&2"]))
            let client = try ByteStream(try await container.attach(input: true, output: true, error: true))
            // The program never reads this input; the client must still see a clean EOF.
            try await client.write(Array("unread".utf8))
            try await container.start()
            #expect(try await container.wait().exitCode == 0)
            try await container.remove()
            let (output, error) = try ByteStream.streams(of: try await client.read())
            #expect((output.count, error.count) == (60_000, 60_000))
        }

        /// At one of these sizes the socket buffers are full, with only a few bytes still pending.
        @Test func theLastBytesReachAClientThatIsBehind() async throws {
            let fixture = try Fixture("attach-full")
            for count in stride(from: 100_000, through: 280_000, by: 12_000) {
                let container = try await fixture.runtime.create(
                    try fixture.configuration("full\(count)", ["head", "-c", "\(count)", "/dev/zero"]))
                let client = try ByteStream(try await container.attach(input: false, output: true, error: true))
                try await container.start()
                // The program has exited by then, unless the socket buffers are smaller than expected.
                _ = try await container.wait(upTo: .milliseconds(300))
                #expect(try ByteStream.streams(of: try await client.read()).output.count == count)
                try await container.remove()
            }
        }

        @Test func stdinClosesWhenTheAttachedClientClosesIt() async throws {
            let fixture = try Fixture("attach-input")
            var configuration = try fixture.configuration("input", ["sh", "-c", "cat; echo done >&2"])
            configuration.keepsInputOpen = true
            configuration.endsInputWithClient = true
            let container = try await fixture.runtime.create(configuration)
            let client = try ByteStream(try await container.attach(input: true, output: true, error: true))
            try await container.start()
            let sent = (0..<600_000).map { UInt8(truncatingIfNeeded: $0 &* 31 >> 3) }
            async let received = client.read()
            try await client.write(sent)
            client.endWriting()
            let (output, error) = try ByteStream.streams(of: try await received)
            #expect(output == sent)
            #expect(error == Array("done\n".utf8))
            #expect(try await container.wait().exitCode == 0)
            try await container.remove()
        }

        @Test func openInputOutlivesItsClients() async throws {
            let fixture = try Fixture("attach-open")
            var configuration = try fixture.configuration(
                "open", ["sh", "-c", "while read line; do echo got $line; done"])
            configuration.keepsInputOpen = true
            let container = try await fixture.runtime.create(configuration)
            try await container.start()
            for word in ["one", "two"] {
                let client = try ByteStream(try await container.attach(input: true, output: false, error: false))
                try await client.write(Array("\(word)\n".utf8))
                client.endWriting()
                // As with Docker, the client gets EOF now, not when the program exits.
                #expect(try await client.read().isEmpty)
            }
            try await eventually("both lines came") {
                try await fixture.text(of: container.log) == "got one\ngot two\n"
            }
            #expect(container.process.isAlive)
            try await container.remove()
        }

        @Test func aContainerWithATerminalGetsItsOwnPseudoTerminal() async throws {
            let fixture = try Fixture("terminal")
            var configuration = try fixture.configuration(
                "terminal",
                [
                    "sh", "-c",
                    "busybox tty; busybox stty size; echo $TERM; stat -c %U:%a /dev/pts/0; test -c /dev/console && echo console; "
                        + "read line; echo got $line; busybox stty size; exec sleep 1000",
                ])
            configuration.terminal = true
            configuration.terminalSize = TerminalSize(columns: 100, rows: 30)
            configuration.keepsInputOpen = true
            configuration.usesInit = true
            configuration.user = "app"
            let container = try await fixture.runtime.create(configuration)
            let client = try ByteStream(try await container.attach(input: true, output: true, error: true))
            try await container.start()
            let start = try await client.text(until: "console\r\n")
            #expect(start == "/dev/pts/0\r\n30 100\r\nxterm\r\napp:620\r\nconsole\r\n")
            try await container.resize(columns: 90, rows: 20)
            try await client.write(Array("hello\r".utf8))
            #expect(try await client.text(until: "90\r\n") == "hello\r\ngot hello\r\n20 90\r\n")
            // Ctrl-C reaches the program through its terminal.
            try await client.write([3])
            #expect(try await container.wait(upTo: .seconds(20))?.exitCode == 130)
            #expect(try await client.text().hasPrefix("^C"))
            #expect(try await fixture.text(of: container.log).hasPrefix(start))
            try await container.remove()
        }
    }
}
