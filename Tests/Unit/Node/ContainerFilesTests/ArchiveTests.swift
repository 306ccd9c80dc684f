import CLinux
import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import ContainerFiles

@Suite(.enabled(if: isRoot, "containers' files have owners, devices and mounts: needs root"))
struct ArchiveTests {
    private let files: ContainerFiles

    init() throws { files = try ContainerFiles() }

    /// Lists the metadata and content hashes of all entries in a directory.
    private func description(_ folder: String) throws -> String {
        try shell(
            """
            cd '\(folder)'
            find . -mindepth 1 -printf '%P %y %m %U %G %s %l %n %T@\\n' | sed 's/\\.[0-9]*$//' | sort
            find . -type f -exec sha256sum {} + | sort -k 2
            """)
    }

    private func attribute(_ name: String, of path: String) -> [UInt8]? {
        var value = [UInt8](repeating: 0, count: 64)
        let count = lgetxattr(path, name, &value, value.count)
        return count < 0 ? nil : Array(value.prefix(count))
    }

    @Test func filesAndMetadataRoundTripThroughAnArchive() async throws {
        let long = String(repeating: "long-name/", count: 30)
        let container = try TestContainer(
            """
            mkdir -p source/\(long) && cd source
            echo text > plain; chown 12:34 plain; chmod 4751 plain; ln plain other; ln -s plain link
            ln -s /\(String(repeating: "x", count: 150)) far; mkfifo pipe; mknod device c 1 3; mkdir -m 1777 empty
            echo ü > 'ümlaut'; touch "$(printf 'raw\\377')"; echo deep > \(long)file
            truncate -s 30M sparse; printf end >> sparse; touch -d '1969-01-01' old; chown 3000000:3000000 old
            """)
        let source = container.folder + "/source"
        let target = container.folder + "/upper/target"
        let back = container.folder + "/back"
        let rights: [UInt8] = [1, 0, 0, 2, 0, 4] + [UInt8](repeating: 0, count: 14)
        try checked(setxattr(source + "/other", "security.capability", rights, rights.count, 0))
        try checked(setxattr(source + "/other", "user.note", "kept", 4, 0))
        try File.createFolders(target)
        let sent = try archive(of: ".", in: source, "--xattrs --xattrs-include='*' --sparse")
        try await files.write(upload(sent), to: "/target", in: container.tree)

        #expect(try description(target) == description(source))
        #expect(attribute("user.note", of: target + "/plain") == Array("kept".utf8))
        #expect(attribute("security.capability", of: target + "/plain") == rights)
        let blocks = try shell("stat -c %b '\(target)/sparse'").dropLast()
        #expect(Int(blocks) ?? .max < 100)

        let (status, pieces) = try await files.read("/target/.", in: container.tree)
        #expect(status.name == ".")
        try File.createFolders(back)
        try shell("tar -x --xattrs --xattrs-include='*' -C '\(back)' -f -", input: try await whole(pieces))
        #expect(try description(back) == description(source))
        #expect(attribute("security.capability", of: back + "/plain") == rights)
        // The archive must also unpack on a machine without support for `user.*` extended attributes.
        #expect(attribute("user.note", of: back + "/plain") == nil)
    }

    @Test(arguments: [
        ("/etc", "etc/ etc/app.conf"), ("/etc/", "etc/ etc/app.conf"), ("etc/.", "./ ./app.conf"),
        ("/etc/app.conf", "app.conf"), ("/conf", "conf"), ("/conf/", "conf/ conf/app.conf"),
        ("/etc/../etc", "etc/ etc/app.conf"),
        ("/", "/ /conf /etc/ /etc/app.conf"),
    ])
    func namesInArchivesAreDockers(_ path: String, _ names: String) async throws {
        let container = try TestContainer("mkdir layer1/etc && echo a > layer1/etc/app.conf && ln -s /etc layer1/conf")
        let bytes = try await whole(try await files.read(path, in: container.tree).archive)
        #expect(try shell("tar -t -P -f -", input: bytes).split(separator: "\n").joined(separator: " ") == names)
    }

    @Test func pathsStayInTheContainer() async throws {
        // Resolved against the host's root, these links would lead to the host's /etc.
        let container = try TestContainer(
            "mkdir layer1/etc; ln -s /etc layer1/out; ln -s ../../../../../../etc layer1/up; ln -s /nowhere/x layer1/broken"
        )
        let name = "container-\(UInt32.random(in: 0 ... .max))"
        let sent = try archive(of: name, in: try container.write("x", to: name))
        for (link, place) in [("/out", "etc"), ("/up", "etc"), ("/", "")] {
            try await files.write(upload(sent), to: link, in: container.tree)
            #expect(File.exists("\(container.folder)/upper/\(place)/\(name)"), "\(link)")
            #expect(!File.exists("/etc/\(name)"))
        }
        #expect(try await files.status(of: "/up", in: container.tree).linkTarget == "/etc")
        #expect(try await files.status(of: "/broken", in: container.tree).linkTarget == "/nowhere/x")

        // A symlink from the archive itself is also resolved inside the container.
        let folder = try container.write("", to: "unused")
        try shell(
            "cd '\(folder)' && ln -s /etc inner && tar -cf a.tar inner && rm inner && mkdir inner && echo y > inner/\(name)-2"
        )
        let both = try shellBytes("cd '\(folder)' && tar -rf a.tar inner/\(name)-2 && cat a.tar")
        try await files.write(upload(both), to: "/", in: container.tree)
        #expect(File.exists("\(container.folder)/upper/etc/\(name)-2"))
        #expect(!File.exists("/etc/\(name)-2"))

        let above = try archive(of: "../sent/unused", in: container.folder + "/sent", "-P")
        await #expect(throws: Failure.self) { try await files.write(upload(above), to: "/etc", in: container.tree) }
    }

    @Test func failedWritesReturnDockersErrorMessages() async throws {
        let container = try TestContainer("mkdir -p layer1/etc/folder data; echo a > layer1/etc/file")
        var tree = container.tree
        tree.mounts = [.init(target: "/data", source: .path(container.folder + "/data"), isReadOnly: true)]
        let file = try archive(of: "folder", in: try container.write("x", to: "folder"))
        func refusal(_ path: String, _ body: [UInt8]) async -> Failure? {
            await #expect(throws: Failure.self) {
                try await files.write(upload(body), to: path, in: tree, keepsFolders: true)
            }
        }
        #expect(await refusal("/missing", file)?.code == .notFound)
        #expect(await refusal("/missing", file)?.message == "Could not find the file /missing in container web")
        #expect(await refusal("/etc/file", file)?.message.contains("not a directory") == true)
        #expect(await refusal("/etc", file)?.message.contains("cannot overwrite directory \"/etc/folder\"") == true)
        #expect(await refusal("/data", file)?.message.contains("read-only") == true)
        // More than a pipe buffer holds: the sender must not block on a reader that has failed.
        #expect(await refusal("/etc", [UInt8](repeating: 7, count: 1 << 20))?.code == .invalidArgument)
        tree.rootIsReadOnly = true
        #expect(await refusal("/", file)?.message.contains("read-only") == true)
        #expect(try shell("find '\(container.folder)/upper' -name '.swarm*'") == "")
    }

    /// No process has these mounts, but a file must end up in the same place as in a running container.
    @Test func volumeSubpathsAndImageMountsAreVisibleInAStoppedContainer() async throws {
        let container = try TestContainer(
            "mkdir -p volume/logs one/bin two/bin; ln -s /logs volume/link; echo 1 > one/bin/a; echo 2 > two/bin/b")
        let folder = container.folder
        var tree = container.tree
        tree.mounts = [
            .init(target: "/logs", source: .part(of: folder + "/volume", path: "link")),
            .init(target: "/one", source: .image(layers: [folder + "/one"], path: "bin"), isReadOnly: true),
            .init(target: "/two", source: .image(layers: [folder + "/two"], path: ""), isReadOnly: true),
        ]
        let file = try archive(of: "file", in: try container.write("x", to: "file"))
        try await files.write(upload(file), to: "/logs", in: tree)
        #expect(File.exists(folder + "/volume/logs/file"))
        let bytes = try await whole(try await files.read("/", in: tree).archive)
        let names = Set(try shell("tar -t -P -f -", input: bytes).split(separator: "\n").map(String.init))
        #expect(
            names.isSuperset(of: ["/logs/file", "/one/a", "/two/bin/b"]) && !names.contains("/two/bin/a"), "\(names)")
        await #expect(throws: Failure.self) { try await files.write(upload(file), to: "/one", in: tree) }
    }

    @Test func aRunningContainerIsAccessedThroughItsOwnMounts() async throws {
        let container = try TestContainer(
            """
            mkdir -p root data layer1/data layer1/proc layer1/dev layer1/etc work
            echo volume > data/file; echo machine > hosts; touch layer1/etc/hosts
            """)
        let thread = try RunningThread(
            in: container.folder,
            """
            mount -t overlay overlay -o lowerdir=layer2:layer1,upperdir=upper,workdir=work root
            mount --bind data root/data; mount --bind hosts root/etc/hosts; mount -t proc proc root/proc
            mount -t tmpfs none root/dev; mknod root/dev/null c 1 3
            """)
        defer { thread.end() }
        var tree = container.tree
        tree.process = try thread.identity
        let all = try await whole(try await files.read("/", in: tree).archive)
        #expect(
            try shell("tar -t -P -f -", input: all).split(separator: "\n") == [
                "/", "/data/", "/data/file", "/dev/", "/etc/", "/etc/hosts", "/proc/",
            ])
        let exported = try await whole(try await files.export(tree))
        #expect(
            try shell("tar -t -f -", input: exported).split(separator: "\n") == [
                "data/", "dev/", "etc/", "etc/hosts", "proc/",
            ])
        // A mounted file cannot be replaced, but its content can.
        let hosts = try archive(of: "hosts", in: try container.write("new", to: "hosts"))
        try await files.write(upload(hosts), to: "/etc", in: tree)
        #expect(try File.readText(container.folder + "/hosts") == "new")
        try await files.write(upload(hosts), to: "/data", in: tree)
        #expect(try File.readText(container.folder + "/data/hosts") == "new")
        // A mount point cannot be replaced either: the program would lose its volume.
        let data = try archive(of: "data", in: try container.write("no folder", to: "data"))
        await #expect(throws: Failure.self) { try await files.write(upload(data), to: "/", in: tree) }
        let mounts = try File.readText("/proc/\(tree.process?.pid ?? 0)/mountinfo")
        #expect(MountInfo.parse(mounts).map(\.mountPoint) == ["/", "/data", "/etc/hosts", "/proc", "/dev"])
    }

    @Test func filesKeepTheirOwnerUnlessAUserIsGiven() async throws {
        let container = try TestContainer("mkdir layer1/etc && echo app:x:77:88::/: > layer1/etc/passwd")
        let file = try archive(of: "file", in: try container.write("x", to: "file"), "--owner=5 --group=6")
        try await files.write(upload(file), to: "/", in: container.tree)
        #expect(try shell("stat -c %u:%g '\(container.folder)/upper/file'") == "5:6\n")
        try await files.write(upload(file), to: "/", in: container.tree, asUser: "app")
        #expect(try shell("stat -c %u:%g '\(container.folder)/upper/file'") == "77:88\n")
    }
}
