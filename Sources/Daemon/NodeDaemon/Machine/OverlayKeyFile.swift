import LinuxSystem
import OverlayProtocol
import Primitives

/// Stores the node's overlay key pair until the machine reboots.
///
/// The sessions of running containers need the key when `swarmd` restarts. After a reboot there are no sessions, and
/// the managers distribute the new key. So the key is never written to disk, and a stolen disk cannot be used to
/// impersonate this node.
struct OverlayKeyFile {
    /// A path on an in-memory file system, such as `/run`.
    let path: String

    /// Loads the key pair, generating it on first use.
    func load() throws(Failure) -> KeyPair {
        do throws(Errno) {
            // A corrupt file is replaced, as after a reboot.
            if let keys = KeyPair(secretBytes: try File.read(path, maximumBytes: 1 << 10)) { return keys }
        } catch  where error == .noSuchFile {
        } catch { throw Failure(.unavailable, "cannot read \(path)", cause: error) }
        var random = SystemRandomNumberGenerator()
        guard let keys = KeyPair(using: &random) else {
            throw Failure(.internal, "libsodium made no key for the overlay")
        }
        do throws(Errno) {
            try File.createFolders(String(path[..<(path.lastIndex(of: "/") ?? path.endIndex)]), mode: 0o700)
            try File.replace(path, with: keys.withSecretBytes { Array($0) }, mode: 0o600, isDurable: false)
        } catch { throw Failure(.unavailable, "cannot write \(path)", cause: error) }
        return keys
    }
}
