import DockerSchema
import Primitives
import SwarmClient

/// `--security-opt`: `seccomp=FILE`, `apparmor=PROFILE`, `label=…`, `no-new-privileges`, `systempaths=unconfined`.
package struct SecurityFlags: Hashable {
    /// The options in the API's form, with a seccomp profile inlined.
    package var options: [String] = []
    /// Nothing of /proc and /sys is hidden.
    package var showsSystemPaths = false

    package init(_ texts: [String], _ surroundings: Surroundings) throws {
        for text in texts {
            if text == "systempaths=unconfined" {
                showsSystemPaths = true
            } else {
                options.append(try SecurityFlags.option(text, surroundings))
            }
        }
    }

    private static func option(_ text: String, _ surroundings: Surroundings) throws -> String {
        if ["no-new-privileges", "writable-cgroups"].contains(text) { return text }
        guard let separator = text.firstIndex(of: "=") ?? text.firstIndex(of: ":") else {
            throw CommandFailure("security option \"\(text)\" is not NAME=VALUE")
        }
        let value = String(text[text.index(after: separator)...])
        guard text[..<separator] == "seccomp", !["unconfined", "builtin"].contains(value) else { return text }
        let profile = try surroundings.contents(value)
        do {
            _ = try DockerJSON.decode(JSONValue.self, from: profile.utf8)
        } catch {
            throw CommandFailure("the seccomp profile \(value) cannot be read: \(error.message)")
        }
        return "seccomp=" + compact(profile)
    }

    /// Removes whitespace from JSON without parsing it, so that numbers keep their exact digits.
    private static func compact(_ text: String) -> String {
        var isText = false
        var isEscaped = false
        var result: [UInt8] = []
        for byte in text.utf8 {
            if isText {
                result.append(byte)
                if isEscaped {
                    isEscaped = false
                } else if byte == UInt8(ascii: "\\") {
                    isEscaped = true
                } else if byte == UInt8(ascii: "\"") {
                    isText = false
                }
            } else if !" \t\r\n".utf8.contains(byte) {
                result.append(byte)
                isText = byte == UInt8(ascii: "\"")
            }
        }
        return String(decoding: result, as: UTF8.self)
    }
}
