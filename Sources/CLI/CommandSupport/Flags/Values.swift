import ArgumentParser
import ClusterModel
import Compose
import DockerSchema
import FoundationEssentials
import Glibc
import Primitives
import StackClient
import SwarmClient

/// Reads the values of options; every error names the option's text.
package enum FlagValue {
    /// Go's notation: `1h30m`, `1.5s`, `300ms`; a bare `0` is zero.
    ///
    /// - Returns: nanoseconds.
    package static func duration(_ text: String) throws -> Int64 {
        if let duration = Duration(goNotation: text) { return duration.wholeNanoseconds }
        if Double(text) != nil {
            throw CommandFailure("duration \"\(text)\" has no unit: use \(text)s for seconds")
        }
        throw CommandFailure("invalid duration \"\(text)\": use a value such as 10s or 1m30s")
    }

    /// How long a command waits by its `--timeout`; nil for no limit.
    package static func waitLimit(_ timeout: String?) throws -> Duration? {
        guard let timeout else { return .seconds(CommandLimits.waitSeconds) }
        let nanoseconds = try duration(timeout)
        return nanoseconds == 0 ? nil : .nanoseconds(nanoseconds)
    }

    /// `512`, `64k`, `64M`, `1.5g`, `64MiB`: powers of 1024.
    package static func bytes(_ text: String) throws -> Int64 {
        let number = text.prefix { $0.isNumber || $0 == "." }
        let suffix = text[number.endIndex...].lowercased()
        let scales = ["", "k", "m", "g", "t"]
        let unit = suffix.replacing("ib", with: "").replacing("b", with: "")
        guard let value = Double(number), let power = scales.firstIndex(of: unit) else {
            throw CommandFailure("invalid size \"\(text)\": use a value such as 64M")
        }
        let bytes = (0..<power).reduce(value) { bytes, _ in bytes * 1024 }
        guard bytes < 9e18 else { throw CommandFailure("size \"\(text)\" is too large") }
        return Int64(bytes)
    }

    /// The reason to refuse a number with a plus sign; nil for other texts. Swift reads `+1` as 1, while the user may
    /// mean one more.
    package static func refusal(ofRelative text: String) -> String? {
        text.hasPrefix("+") ? "relative values are not supported: give the value itself, without +" : nil
    }

    /// The `transform` of an option whose number stays text.
    package static func absolute(_ text: String) throws -> String {
        if let reason = refusal(ofRelative: text) { throw ValidationError(reason) }
        return text
    }

    /// The `transform` of an option with a whole number.
    package static func integer<Number: FixedWidthInteger>(_ text: String, as type: Number.Type) throws -> Number {
        guard let number = Number(try absolute(text), radix: 10) else {
            throw ValidationError("not a whole number" + (Number.isSigned ? "" : " from 0 on"))
        }
        return number
    }

    package static func count(_ text: String) throws -> UInt64 { try integer(text, as: UInt64.self) }

    /// `0.5` CPUs, in billionths.
    package static func nanoCPUs(_ text: String) throws -> Int64 {
        if let reason = refusal(ofRelative: text) { throw CommandFailure("CPUs \"\(text)\": \(reason)") }
        guard let value = Double(text), value >= 0, value < 1e6 else {
            throw CommandFailure("CPUs \"\(text)\" is not a number like 0.5")
        }
        return Int64((value * 1e9).rounded())
    }

    /// `KEY=VALUE`; without `=` the value is empty.
    package static func pair(_ text: String) throws -> (key: String, value: String) {
        let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        guard let key = parts.first, !key.isEmpty else { throw CommandFailure("\"\(text)\" is not KEY=VALUE") }
        return (key, parts.count > 1 ? parts[1] : "")
    }

    package static func pairs(_ texts: [String]) throws -> [String: String] {
        try Dictionary(texts.map { try pair($0) }.map { ($0.key, $0.value) }) { $1 }
    }

    /// Parses `a=1,b=2`. A field without `=` has an empty value.
    ///
    /// - Parameter first: the key of the first field if it is a bare value.
    package static func fields(_ text: String, first: String? = nil) throws -> [(key: String, value: String)] {
        let fields = separated(text)
        guard let first, let value = fields.first, !value.contains("=") else { return try fields.map { try pair($0) } }
        return try [(first, value)] + fields.dropFirst().map { try pair($0) }
    }

    /// Splits at commas. A quoted field may contain commas: `a=1,"b=1,2"`.
    static func separated(_ text: String) -> [String] {
        var fields: [String] = []
        var rest = text[...]
        while !rest.isEmpty {
            var field = ""
            if rest.first == "\"" {
                rest.removeFirst()
                while let character = rest.popFirst() {
                    // A doubled quote is a literal one.
                    if character == "\"", rest.popFirst() != "\"" { break }
                    field.append(character)
                }
            } else {
                field = String(rest.prefix { $0 != "," })
                rest = rest.dropFirst(field.count + 1)
            }
            fields.append(field)
        }
        return fields.filter { !$0.isEmpty }
    }

    /// Keeps `KEY=VALUE`, and completes a bare `KEY` from this process's environment. An unset one is dropped, as in
    /// Docker.
    package static func environment(_ texts: [String], own: [String: String]) -> [String] {
        texts.compactMap { text in
            text.contains("=") ? text : own[text].map { "\(text)=\($0)" }
        }
    }

    static func boolean(_ text: String) -> Bool { ["", "1", "true"].contains(text.lowercased()) }
}

extension Array {
    package var nonEmptyList: Self? { isEmpty ? nil : self }
}
