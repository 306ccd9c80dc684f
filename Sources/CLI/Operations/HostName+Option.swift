package import ClusterModel
import SwarmClient

extension HostName {
    /// The value of `--host`, into which people paste addresses.
    package init(option text: String) throws {
        guard !text.contains(where: { ":/".contains($0) }) else {
            throw CommandFailure("\(text) is no host name: leave out the scheme, port and path, as in wiki.example.com")
        }
        try self.init(text)
    }
}
