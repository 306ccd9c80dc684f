package import DockerSchema
package import SwarmClient

extension DetachKeys {
    /// The default of `--detach-keys`.
    package static let standard = "ctrl-p,ctrl-q"

    package init(option text: String) throws(CommandFailure) {
        do throws(UnknownKey) {
            try self.init(text)
        } catch {
            throw CommandFailure(
                "--detach-keys \"\(text)\": \"\(error.text)\" is neither a letter nor a combination such as ctrl-p")
        }
    }
}
