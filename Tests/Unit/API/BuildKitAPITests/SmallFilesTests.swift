import Foundation
import SwiftProtobuf
import Testing

@testable import BuildKitAPI

/// Reading the Dockerfile and the ignore file from a client's directory.
@Suite struct SmallFilesTests {
    private struct File {
        var path: String
        var mode: UInt32 = 0o644
        var link = ""

        static func folder(_ path: String) -> File { File(path: path, mode: FileReception.Mode.folder | 0o755) }
        static func link(_ path: String, _ target: String) -> File {
            File(path: path, mode: FileReception.Mode.link | 0o777, link: target)
        }
    }

    /// The content of each file is its path.
    private static func read(_ wanted: [String], of listed: [File]) throws -> (files: SmallFiles, asked: [String]) {
        var files = SmallFiles(wanted)
        for file in listed {
            let status = BuildKitFileStatus.with {
                ($0.path, $0.mode, $0.link, $0.size) = (file.path, file.mode, file.link, 1)
            }
            #expect(try files.take(.with { $0.status = status }).requests == [])
        }
        var (requests, isComplete) = try files.take(BuildKitPacket())
        let asked = requests.map { listed[Int($0)].path }
        for id in requests {
            let text = Data(listed[Int(id)].path.utf8)
            _ = try files.take(.with { ($0.kind, $0.id, $0.data) = (.data, id, text) })
            (requests, isComplete) = try files.take(.with { ($0.kind, $0.id) = (.data, id) })
        }
        #expect(isComplete && (asked.isEmpty || requests.isEmpty))
        return (files, asked)
    }

    /// If a requested name is a directory, clients list all its contents.
    @Test func onlyTheWantedFilesAreRequested() throws {
        let (files, asked) = try Self.read(
            ["Dockerfile", "dockerfile"],
            of: [
                File(path: "Dockerfile"), .folder("dockerfile"), File(path: "dockerfile/large"),
                File(path: "dockerfile/larger"),
            ])
        #expect(asked == ["Dockerfile"])
        #expect(files.text(of: "Dockerfile") == "Dockerfile" && files.text(of: "dockerfile") == nil)
    }

    @Test(arguments: [
        ("current/Dockerfile", "v2"), ("/current/Dockerfile", "./v2"), ("v2/../current/./Dockerfile", "/v2"),
        ("v2/same", "none"),
    ])
    func linksAreFollowedInEachPart(_ link: String, _ folder: String) throws {
        let (files, asked) = try Self.read(
            ["Dockerfile"],
            of: [
                .link("Dockerfile", link), .link("current", folder), .folder("v2"), File(path: "v2/Dockerfile"),
                // A hard link.
                File(path: "v2/same", link: "v2/Dockerfile"),
            ])
        #expect(asked == ["v2/Dockerfile"] && files.text(of: "Dockerfile") == "v2/Dockerfile")
    }

    @Test func aLinkToItselfLeadsNowhere() throws {
        let (files, asked) = try Self.read(["Dockerfile"], of: [.link("Dockerfile", "a"), .link("a", "Dockerfile")])
        #expect(asked == [] && files.text(of: "Dockerfile") == nil && files.isLink("Dockerfile"))
    }
}
