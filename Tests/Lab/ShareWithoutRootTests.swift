import Foundation
import Testing

extension ContainerTests {
    /// A FUSE file system that denies root access to its only directory, which belongs to user 1000. It imitates NFS
    /// with `root_squash`, without a server. Opcodes: 26 is INIT, 3 GETATTR, 34 ACCESS and 27 OPENDIR.
    private static let server = """
        import ctypes, os, struct, sys
        fd = os.open('/dev/fuse', os.O_RDWR)
        options = b'fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other' % fd
        if ctypes.CDLL(None).mount(b'nas', sys.argv[1].encode(), b'fuse', 0, options): sys.exit('cannot mount')
        folder = struct.pack('<QII6Q10I', 0, 0, 0, 1, *[0] * 8, 0o40700, 2, 1000, 1000, 0, 4096, 0)
        answers = {3: folder, 17: bytes(80), 25: b'', 26: struct.pack('<4I2H2I2H8I', 7, 31, 0, 0, 12, 9, 131072, 1, *[0] * 10),
            27: bytes(16), 28: b'', 29: b'', 34: b'', 38: b''}
        while True:
            request = os.read(fd, 1 << 21)
            _, kind, number, _, user = struct.unpack('<IIQQI', request[:28])
            if kind in (2, 36, 42): continue
            isRefused = user == 0 and kind in (1, 27, 34)
            answer = b'' if isRefused else answers.get(kind, b'')
            error = 13 if isRefused else 0 if kind in answers else 2 if kind == 1 else 38
            os.write(fd, struct.pack('<IiQ', 16 + len(answer), -error, number) + answer)
        """

    @Test(.enabled(if: FileManager.default.fileExists(atPath: "/dev/fuse"), "needs /dev/fuse"))
    func aShareThatDeniesRootIsUsableByItsOwner() throws {
        let lab = try #require(Lab.current)
        let client = ContainerClient.swarmctl
        try Self.server.write(toFile: lab.folder + "/share.py", atomically: true, encoding: .utf8)
        let start = "mkdir -p /run/nas; python3 \(lab.folder)/share.py /run/nas >/run/nas.log 2>&1 &"
        #expect(try lab.exec("n1", ["sh", "-c", start]).status == 0)
        try lab.waitUntil("the share is there") {
            try lab.exec("n1", ["stat", "--format", "%u %a", "/run/nas"]).output == "1000 700\n"
        }
        #expect(try lab.exec("n1", ["ls", "/run/nas"]).status != 0)
        try client("volume", "create", "--opt", "type=none", "--opt", "o=bind", "--opt", "device=/run/nas", "nas")
        let run = ["run", "--rm", "--network", "none", "--volume", "nas:/data", "--workdir", "/data"]
        let own = try client.run(run + ["--user", "1000:1000", "box:1", "pwd"])
        #expect(own.output == "/data\n", "\(own)")
        let root = try client.run(run + ["box:1", "pwd"])
        #expect(root.errors.contains("chdir /data: permission denied"), "\(root)")
        try client("volume", "rm", "nas")
        #expect(try lab.exec("n1", ["umount", "/run/nas"]).status == 0)
    }
}
