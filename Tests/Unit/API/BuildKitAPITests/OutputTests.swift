import Dockerfile
import EnginePorts
import Primitives
import Synchronization
import Testing

@testable import BuildKitAPI

/// Build outputs for the client, other than an image on the node.
@Suite struct OutputTests {
    /// A header is limited to 16 KiB.
    @Test func aFailureFitsIntoItsHeader() {
        let first = "Dockerfile:2: The command '/bin/sh -c make' returned a non-zero code: 5"
        func size(_ text: String) -> Int {
            text.utf8.reduce(0) { $0 + ((0x20...0x7e).contains($1) && $1 != UInt8(ascii: "%") ? 1 : 3) }
        }
        #expect(ErrorText.fitting(first + "\n%ä") == first + "\n%ä")
        for letter in ["x", "ä", "%"] {
            let line = String(repeating: letter, count: 4_096)
            let text = ErrorText.fitting(first + "\nIts last output:\n" + line + "\n" + line + "\nat the end")
            #expect(text.hasPrefix(first + "\n...") && text.hasSuffix(letter + "\nat the end"))
            #expect(size(text) <= ErrorText.headerBytes && size(text) > ErrorText.headerBytes - 10)
            // The failed command itself may be long.
            for rest in ["", "\nat the end", "\n" + line] {
                let text = ErrorText.fitting("Dockerfile:2: \(line) returned 5" + rest)
                #expect(text.hasPrefix("Dockerfile:2: ") && text.contains("\(letter) returned 5"))
                #expect(text.hasSuffix(rest.suffix(10)) && size(text) <= ErrorText.headerBytes)
            }
        }
    }

    @Test func waitingForAFileRequestEndsOnTimeoutOrClose() async throws {
        let asked = AskedFiles()
        async let isAsked = asked.wait(for: 7)
        asked.add(3)
        asked.add(7)
        #expect(try await isAsked)
        let silent = AskedFiles(silence: .milliseconds(50))
        await #expect(throws: Failure.self) { try await silent.wait(for: 8) }
        asked.end()
        for number in [8, nil] as [UInt32?] { #expect(try await !asked.wait(for: number)) }
    }

    private struct Build: ReadyBuild {
        var id: String
        func run(_ report: @escaping @Sendable (BuildEvent) -> Void) -> (id: String, names: [String]) { (id, []) }
    }

    @Test func temporaryImagesAreRemovedAfterTheBuilds() async throws {
        let removed = Mutex<[String]>([])
        let images = TemporaryImages(wait: .milliseconds(20)) {
            ["before"]
        } remove: { id in
            removed.withLock { $0.append(id) }
        }
        func make(_ id: String, isKept: Bool) async throws {
            _ = try await images.noting(Build(id: id), isKept: isKept).run { _ in }
        }
        try await images.during {
            for id in ["before", "files", "both"] { try await make(id, isKept: false) }
            for id in ["wanted", "both"] { try await make(id, isKept: true) }
            try await make("wanted", isKept: false)
            // Outlast the removal delay: no image may be removed while a build runs.
            try await Task.sleep(for: .milliseconds(50))
            #expect(removed.withLock { $0 } == [])
        }
        while removed.withLock({ $0.isEmpty }) { try await Task.sleep(for: .milliseconds(5)) }
        #expect(removed.withLock { $0 } == ["files"])
    }
}
