import Glibc
import LinuxSystem
import Testing

@testable import VolumeStore

/// Files that are copied into a volume for a program to change.
@Suite struct CopiedFileTests {
    private func place(_ text: String, in folder: String) throws {
        try CopiedFile(path: "etc/a.ini", contents: Array(text.utf8), mode: 0o644).place(in: folder, for: "", of: [])
    }

    @Test func aChangeStaysUntilTheOriginChanges() throws {
        let fixture = try Fixture()
        let volume: String = fixture.data("files")
        try File.createFolders(volume)
        try place("first", in: volume)
        try File.replace(volume + "/etc/a.ini", with: Array("changed".utf8))
        try place("first", in: volume)
        #expect(try File.readText(volume + "/etc/a.ini") == "changed")
        try place("second", in: volume)
        #expect(try File.readText(volume + "/etc/a.ini") == "second")
        #expect(try File.readText(volume + "/etc/.a.ini.before") == "changed")
        withExtendedLifetime(fixture) {}
    }

    @Test func noLinkLeadsOutOfTheVolume() throws {
        let fixture = try Fixture()
        let volume: String = fixture.data("files")
        let outside: String = fixture.folder + "/outside"
        try File.createFolders(volume + "/etc")
        try File.replace(outside, with: Array("private".utf8))
        for name in ["a.ini", ".a.ini.origin"] { #expect(symlink(outside, volume + "/etc/" + name) == 0) }
        try place("first", in: volume)
        #expect(try File.readText(volume + "/etc/a.ini") == "first")
        #expect(try File.readText(outside) == "private")
        withExtendedLifetime(fixture) {}
    }
}
