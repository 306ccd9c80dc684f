import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import ContainerInit

@Suite struct ProgramInterpreterTests {
    @Test(
        arguments: [
            ("#!/bin/sh\necho hi\n", "/bin/sh"),
            ("#! \t/usr/bin/env -S python3 -u\n", "/usr/bin/env"),
            ("#!/bin/sh\r\necho hi\r\n", "/bin/sh\r"),
            ("#!/bin/sh", "/bin/sh"),
            ("#!\n/bin/sh\n", nil),
            ("#!/bin/\u{1b}[31m\n", nil),
            ("echo hi\n", nil),
            ("", nil),
        ] as [(String, String?)])
    func aScriptsInterpreterIsReadFromItsShebang(text: String, expected: String?) {
        #expect(ProgramInterpreter.path(in: Array(text.utf8)) == expected)
    }

    @Test func theELFLoaderIsFoundAndCorruptHeadersDoNotCrash() throws {
        let head = try File.open("/proc/self/exe", O_RDONLY).read(upTo: 4_096)
        #expect(ProgramInterpreter.path(in: head)?.contains("/ld") == true)
        var random = SeededRandom(seed: 19)
        for _ in 0..<5_000 {
            var damaged = Array(head.prefix(Int.random(in: 0...head.count, using: &random)))
            for _ in 0..<4 where !damaged.isEmpty {
                // The ELF headers that locate the interpreter path are in this range.
                let place = Int.random(in: 0..<min(damaged.count, 400), using: &random)
                damaged[place] = .random(in: 0...255, using: &random)
            }
            _ = ProgramInterpreter.path(in: damaged)
        }
    }

    @Test func onlyAMissingInterpreterIsReported() throws {
        let path = "/tmp/interpreter-\(getpid())"
        defer { unlink(path) }
        func absence(_ text: String) throws -> String? {
            try File.open(path, O_WRONLY | O_CREAT | O_TRUNC).write(all: Array(text.utf8))
            return ProgramInterpreter.absence(for: path)
        }
        #expect(try absence("#!/no/such -e\n") == "it is run by /no/such, which is not there")
        #expect(try absence("#!/bin/sh\r\n")?.contains("so that /bin/sh is not found") == true)
        #expect(try absence("#!/bin/sh\n") == nil)
        #expect(ProgramInterpreter.absence(for: "/no/such") == nil)
    }
}
