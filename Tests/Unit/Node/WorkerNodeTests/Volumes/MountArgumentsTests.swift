import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import SettingParsers
import Testing

@testable import VolumeStore
@testable import WorkerNode

/// The arguments for mount(2), including those for NFS and CIFS shares, which not every kernel can mount.
@Suite struct MountArgumentsTests {
    private func arguments(
        _ type: String, _ device: String, _ options: String = "", size: String? = nil, isFile: Bool = false
    ) throws -> MountArguments {
        var all = ["type": type, "device": device, "o": options]
        if let size { all["size"] = size }
        return MountArguments(try #require(try LocalVolumeMount(all)), isFile: isFile)
    }

    @Test func optionsAreSplitIntoMountFlagsAndFileSystemData() throws {
        let nfs = try arguments("nfs", ":/export", "addr=10.0.0.9,vers=4.2,ro,noatime,_netdev,x-systemd.automount,soft")
        #expect(nfs.flags == [.readOnly, .noAccessTimes])
        #expect(nfs.data == ["addr=10.0.0.9", "vers=4.2", "soft"])
        // The last option wins.
        #expect(try arguments("ext4", "/dev/sdb", "ro,rw,nosuid,defaults").flags == [.noSetUserID])
        let bind = try arguments("none", "/srv/a", "rbind,rslave")
        #expect(bind.flags == [.bind, .recursive] && bind.propagation == [.slave, .recursive] && bind.data == [])
        #expect(try arguments("tmpfs", "tmpfs", "uid=1000", size: "10m").data == ["uid=1000", "size=10485760"])
        #expect(try arguments("ext4", "/images/a.img", "loop,ro").usesLoopDevice)
        #expect(try arguments("ext4", "/images/a.img", isFile: true).usesLoopDevice)
        #expect(try !arguments("none", "/etc/motd", "bind", isFile: true).usesLoopDevice)
    }

    /// The kernel does not resolve host names.
    @Test(arguments: [
        ("nfs", ":/a", "addr=nas.lan,rw", "nas.lan", ["addr=10.0.0.9"]),
        ("nfs4", "nas:/a", "", "nas", ["addr=10.0.0.9"]),
        ("nfs", "[fd00::1]:/a", "", "fd00::1", ["addr=10.0.0.9"]),
        ("cifs", "//nas/share", "username=u,password=p", "nas", ["username=u", "password=p", "addr=10.0.0.9"]),
        ("cifs", "//nas/share", "ip=nas2", "nas2", ["ip=10.0.0.9"]), ("nfs", ":/a", "rw", nil, []),
        ("ext4", "/dev/sdb", "", nil, []),
    ])
    func theServersAddressIsLookedUp(
        type: String, device: String, options: String, server: String?, data: [String]
    ) throws {
        var arguments = try arguments(type, device, options)
        #expect(arguments.server == server)
        if server != nil { arguments.setAddress("10.0.0.9") }
        #expect(arguments.data == data)
        #expect(arguments.source == device)
    }

    @Test func twoCommasInACIFSPasswordStayInIt() throws {
        let share = try arguments("cifs", "//nas/a", "username=u,,password=a,,ro,,,vers=3,")
        #expect(share.data == ["username=u", "password=a,,ro,,", "vers=3"] && share.flags == [])
        #expect(share.description == "mount -t cifs -o username=u,password=***,vers=3 //nas/a")
    }

    @Test(arguments: [
        ("cifs", "username=u", EACCES, "user name and password"), ("cifs", "credentials=/a", EINVAL, "mount.cifs"),
        ("cifs", "", EINPROGRESS, "does not answer"), ("cifs", "", ENOENT, "no such share"),
        ("nfs", "", ENOENT, "does not export"), ("nfs4", "", EACCES, "exports this path"),
        ("nfs", "", ENODEV, "modprobe nfs"), ("ext4", "", ENOENT, "make it on this node"),
    ])
    func aFailedMountNamesItsLikelyCause(type: String, options: String, error: Int32, cause: String) throws {
        #expect(LocalMounts.advice(Errno(error), try arguments(type, "/a", options)).contains(cause))
    }

    @Test func passwordsAreNotShown() throws {
        let text = try arguments("cifs", "//nas/a", "username=u,password=secret,ro").description
        #expect(text == "mount -t cifs -o ro,username=u,password=*** //nas/a")
        #expect(try arguments("none", "/srv/a", "bind").description == "mount -o bind /srv/a")
    }
}
