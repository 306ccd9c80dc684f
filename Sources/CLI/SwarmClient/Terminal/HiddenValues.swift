import Compose
import FoundationEssentials
import Primitives
import Synchronization

/// The values that no output of this process may show.
package enum HiddenValues {
    private static let hidden = Mutex<[String]>([])
    private static let spared = Mutex<Set<String>>([])

    /// Masks the values in all further lines, errors and states. The daemon's refusals and the last lines of failed
    /// tasks may quote any setting.
    package static func hide(_ values: [String]) { hidden.withLock { $0 += values } }
    /// Exempts these texts from masking wherever they occur whole.
    package static func spare(_ texts: [String]) { spared.withLock { $0.formUnion(texts) } }

    package static func masked(_ text: String) -> String {
        let values = hidden.withLock { $0 }
        func masked(_ text: String, sparing texts: ArraySlice<String>) -> String {
            guard let first = texts.first else { return ClearText.masking(values, in: text) }
            return text.components(separatedBy: first).map { masked($0, sparing: texts.dropFirst()) }.joined(
                separator: first)
        }
        return values.isEmpty ? text : masked(text, sparing: spared.withLock { $0.sorted(by: >) }[...])
    }
}
