import DockerSchema
import Primitives

/// The calls of Docker's volume plugins, protocol 1. Names of fields are matched without regard to case.
enum PluginCall: String {
    case create = "VolumeDriver.Create"
    case remove = "VolumeDriver.Remove"
    case mount = "VolumeDriver.Mount"
    case unmount = "VolumeDriver.Unmount"
    case get = "VolumeDriver.Get"
    case list = "VolumeDriver.List"
    case capabilities = "VolumeDriver.Capabilities"
    case activate = "Plugin.Activate"

    var timeLimit: Duration {
        switch self {
        case .create, .mount: VolumeLimits.pluginLongCall
        default: VolumeLimits.pluginShortCall
        }
    }
}

// swift-format-ignore: AlwaysUseLowerCamelCase
struct PluginRequest: Encodable {
    var Name: String?
    var ID: String?
    var Opts: [String: String]?
}

/// The response to any call; fields that a call does not return are nil.
// swift-format-ignore: AlwaysUseLowerCamelCase
struct PluginAnswer: Codable {
    struct Volume: Codable {
        var Name: String?
        var Mountpoint: String?
        var CreatedAt: String?
        var Status: [String: JSONValue]?
    }

    struct Capabilities: Codable {
        var Scope: String?
    }

    var Err: String?
    var Mountpoint: String?
    var Volume: Volume?
    var Volumes: [Volume]?
    var Capabilities: Capabilities?
    var Implements: [String]?
}

/// A failed plugin call. Its kind decides whether the counterpart, such as an unmount, must still follow.
struct PluginFault: Error {
    enum Kind {
        /// The plugin was not reached: nothing has happened.
        case unreached
        /// The plugin responded with an error.
        case refused
        /// The plugin was reached, but the outcome is unknown.
        case unknown
    }

    var kind: Kind
    var failure: Failure
}

extension PluginAnswer {
    /// Decodes an untrusted response.
    ///
    /// - Throws: the plugin's error, or a fault for a malformed response.
    init(status: Int, _ bytes: [UInt8], from plugin: String, _ call: PluginCall) throws(PluginFault) {
        func fault(_ kind: PluginFault.Kind, _ code: Failure.Code, _ text: String) -> PluginFault {
            PluginFault(kind: kind, failure: Failure(code, "volume plugin \(plugin), \(call.rawValue): \(text)"))
        }
        let text = String(decoding: bytes.prefix(VolumeLimits.shownAnswer), as: UTF8.self)
        let shown = String(text.map { $0.isNewline ? " " : $0 })
        let answer: PluginAnswer
        do {
            // Some plugins send an empty body on success.
            answer = try DockerJSON.decode(PluginAnswer.self, from: bytes.isEmpty ? Array("{}".utf8) : bytes)
        } catch {
            guard status < 300 else { throw fault(.refused, .unavailable, "status \(status): \(shown)") }
            throw fault(.unknown, .unavailable, "invalid plugin response (\(error.message)): \(shown)")
        }
        if let refusal = answer.Err, !refusal.isEmpty { throw fault(.refused, .unavailable, refusal) }
        guard status < 300 else { throw fault(.refused, .unavailable, "status \(status): \(shown)") }
        self = answer
    }
}
