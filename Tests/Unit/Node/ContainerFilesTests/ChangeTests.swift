import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import ContainerFiles

@Suite(.enabled(if: isRoot, "overlays are mounted: needs root"))
struct ChangeTests {
    private let files: ContainerFiles

    init() throws { files = try ContainerFiles() }

    /// Creates a container with each kind of file change that overlayfs records in a special way.
    private func changedContainer() throws -> TestContainer {
        let container = try TestContainer(
            """
            mkdir -p layer1/etc/app layer1/var/log layer1/usr/lib layer1/keep layer2/var
            echo 1 > layer1/etc/app/a; echo 2 > layer1/etc/app/b; echo 3 > layer1/var/log/old; echo 4 > layer1/keep/file
            echo 5 > layer1/usr/lib/x; ln -s usr/lib layer1/lib; echo 6 > layer1/gone; mknod layer2/gone c 0 0
            echo 7 > layer1/kind; echo 8 > layer1/link1; ln layer1/link1 layer1/link2
            touch -d '2020-01-01 00:00:00.5' layer1/* layer1/*/* layer2/*
            """)
        try container.inside(
            """
            echo more >> etc/app/a
            rm -r var/log; mkdir var/log; echo new > var/log/new
            rm keep/file
            chmod 711 usr
            rm lib; mkdir lib; echo y > lib/x
            echo again > gone
            rm kind; mkdir kind
            mkdir proc sys dev; touch etc/hosts etc/resolv.conf
            """)
        return container
    }

    @Test func addedModifiedAndDeletedPathsAreListed() async throws {
        let container = try changedContainer()
        let changes = try await files.changes(in: container.tree)
        let letters: [ContainerFileChange.Kind: String] = [.modified: "C", .added: "A", .deleted: "D"]
        #expect(
            changes.map { "\(letters[$0.kind] ?? "") \($0.path)" } == [
                "C /etc/app/a", "A /gone", "C /keep", "D /keep/file", "C /kind", "C /lib", "A /lib/x", "C /usr",
                "C /var",
                "C /var/log", "A /var/log/new", "D /var/log/old",
            ])
        let untouched = try TestContainer("mkdir layer1/etc")
        #expect(try await files.changes(in: untouched.tree).isEmpty)
    }

    /// A committed image has the container's files: the new layer on top of the others looks the same as the container.
    @Test func aLayerHoldsAllChanges() async throws {
        let container = try changedContainer()
        let layer = try await whole(try await files.layer(of: container.tree))
        let folder = container.folder
        try File.createFolders(folder + "/layer3")
        try shell("cat > '\(folder)/layer.tar'", input: layer)
        try unpackLayer(folder + "/layer.tar", into: folder + "/layer3")
        var successor = container.tree
        successor.layers.insert(folder + "/layer3", at: 0)
        successor.upper = folder + "/upper3"
        let before = try shell("tar -tv -f -", input: try await whole(try await files.export(container.tree)))
        let after = try shell("tar -tv -f -", input: try await whole(try await files.export(successor)))
        // Mount points that the runtime created are not part of the image.
        let places = [" proc/", " sys/", " dev/", " etc/hosts", " etc/resolv.conf"]
        let expected = before.split(separator: "\n").filter { line in !places.contains { line.hasSuffix($0) } }
        #expect(after.split(separator: "\n") == expected)
    }

    @Test func sizesCountEachFileOnce() async throws {
        let container = try TestContainer(
            "head -c 1000 /dev/zero > layer1/a; ln layer1/a layer1/b; head -c 10 /dev/zero > layer2/c")
        try container.inside("head -c 500 /dev/zero > d; ln d e")
        let sizes = try await files.sizes(of: container.tree)
        #expect(sizes.written == 500)
        #expect(sizes.image == 1010)
    }
}
