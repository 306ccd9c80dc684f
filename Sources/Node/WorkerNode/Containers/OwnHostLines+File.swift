public import ClusterModel
import Glibc
import LinuxSystem
public import Primitives

extension OwnHostLines {
    /// Updates the container's own addresses in its /etc/hosts. A user-supplied hosts file is left alone.
    ///
    /// - Parameter folder: the container's directory.
    public static func change(
        in folder: String, from former: [IPv4Address], to current: [IPv4Address], names: String
    ) throws(Failure) {
        if former == current { return }
        try rewrite(in: folder) { changed($0, from: former, to: current, names: names) }
    }

    /// Like ``change(in:from:to:names:)``, for any edit of any generated file in the container's `/etc`.
    public static func rewrite(
        in folder: String, _ name: String = "hosts", _ change: (String) -> String
    ) throws(Failure) {
        let path = folder + "/etc/" + name
        if !File.exists(path) { return }
        do throws(Errno) {
            let text = try File.readText(path, maximumBytes: WorkerLimits.hostsBytes)
            let new = change(text)
            if new == text { return }
            let bytes = Array(new.utf8)
            // Write in place: the file is bind-mounted, so the container would not see a replacement.
            let file = try File.open(path, O_WRONLY)
            try file.write(all: bytes)
            try checked(ftruncate(file.number, off_t(bytes.count)))
        } catch {
            throw Failure(.internal, "cannot write addresses to the container's \(path)", cause: error)
        }
    }
}
