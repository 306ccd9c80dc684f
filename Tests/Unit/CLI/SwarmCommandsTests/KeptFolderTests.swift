import AccessSchema
import ClusterModel
import Compose
import DockerSchema
import Foundation
import SwarmClient
import Testing

@testable import Operations
@testable import StackClient

/// `stack files --to` writes only below its folder.
@Suite struct KeptFolderTests {
    private func inFolder(_ body: (String) throws -> Void) throws {
        let folder = FileManager.default.temporaryDirectory.path + "/kept-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: folder + "/to", withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try body(folder)
    }

    @Test func `Files outside of the project stay below the folder`() throws {
        try inFolder { folder in
            let files: [String: [UInt8]] = ["/srv/shop/compose.yml": [1], "/srv/base.yml": [2]]
            let paths = try KeptFolder(root: folder + "/to").write(files, around: "/srv/shop", overwrites: false)
            #expect(paths == [folder + "/to/base.yml", folder + "/to/shop/compose.yml"])
        }
    }

    @Test func `An editor gets no path that is not a kept file`() throws {
        var (written, notes) = (WrittenFiles(), KeptProject(text: "", hidden: [:]).notes)
        written.files = [WrittenFiles.File(path: notes.composeFiles[0], content: [])]
        written.settings = try DockerJSON.text(KeptSettings(notes: notes, spots: [:]))
        #expect(try KeptProject(KeptFiles(written)).editablePaths == notes.composeFiles)
        notes.composeFiles = ["/../../root/.profile"]
        written.settings = try DockerJSON.text(KeptSettings(notes: notes, spots: [:]))
        #expect(throws: CommandFailure.self) { try KeptProject(KeptFiles(written)) }
    }

    @Test(arguments: ["/srv/../out", "/srv/../\u{301}out", "/srv/link/out"])
    func `A path or link that leads out is refused`(path: String) throws {
        try inFolder { folder in
            try FileManager.default.createSymbolicLink(atPath: folder + "/to/link", withDestinationPath: folder)
            #expect(throws: CommandFailure.self) {
                try KeptFolder(root: folder + "/to").write([path: [1]], around: "/srv", overwrites: true)
            }
            #expect(try FileManager.default.contentsOfDirectory(atPath: folder) == ["to"])
        }
    }
}
