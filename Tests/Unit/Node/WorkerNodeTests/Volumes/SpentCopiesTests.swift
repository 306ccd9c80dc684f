import Foundation
import LinuxSystem
import Testing

@testable import WorkerNode

@Suite struct SpentCopiesTests {
    @Test func atMostOneCopyWaitsForItsRemoval() async throws {
        let folder = NSTemporaryDirectory() + "/spent-" + UUID().uuidString
        defer { try? File.removeTree(folder) }
        for number in 0..<200 { try File.createFolders("\(folder)/first/\(number)") }
        try File.createFolders("\(folder)/second/_data")
        let spent = SpentCopies()
        await spent.remove("\(folder)/first")
        await spent.remove("\(folder)/second")
        #expect(!File.exists("\(folder)/first"))
        #expect(await spent.waitUntilRemoved())
        #expect(try File.names(in: folder).isEmpty)
        #expect(await !spent.waitUntilRemoved())
    }
}
