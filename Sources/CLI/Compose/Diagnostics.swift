import Primitives

/// A position in a file.
public struct Place: Hashable, Sendable, CustomStringConvertible {
    /// The path as the user wrote it.
    public var file: String
    /// Counted from 1; 0 is the file as a whole.
    public var line: Int
    /// Unicode scalars, counted from 1.
    public var column: Int

    public init(file: String, line: Int = 0, column: Int = 0) {
        self.file = file
        self.line = line
        self.column = column
    }

    /// `compose.yml:12:5`.
    public var description: String { line == 0 ? file : "\(file):\(line):\(column)" }
    /// `compose.yml:12`.
    public var lineDescription: String { line == 0 ? file : "\(file):\(line)" }
}

/// Why a compose file cannot be deployed.
public struct ComposeError: Error, Hashable, Sendable, CustomStringConvertible {
    public var place: Place
    /// A single line, without the position.
    public var message: String
    /// Whether a required variable is not set.
    public var lacksVariable: Bool

    public init(_ message: String, at place: Place, lacksVariable: Bool = false) {
        self.lacksVariable = lacksVariable
        self.message = message.asShortLine
        self.place = place
    }

    /// `compose.yml:12:5: services.web.ports: …`.
    public var description: String { "\(place): \(message)" }
}

/// A setting that is ignored, or applied differently than requested.
public struct ComposeWarning: Hashable, Sendable, CustomStringConvertible {
    public enum Cause: Hashable, Sendable {
        /// A setting is not applied as it is written.
        case setting
        /// The files are applied as they are written, but may be meant differently. It does not count for `--strict`.
        case hint
        /// The settings for another proxy ask for routes, and the service of this name does not get them.
        case refusedRoutes(service: String)
    }

    /// Warnings of the same kind are printed as one line.
    enum Kind: Hashable, Sendable {
        /// The message without the service's name.
        case like(String)
        case unsetVariables
        /// Unset variables in env files, where the cause is often a dollar sign in a password.
        case unsetInValues
        case unsetEnvironment

        var title: String {
            switch self {
            case .like(let text): text
            case .unsetVariables: "variables that are not set are replaced by nothing"
            case .unsetInValues:
                "variables that are not set are replaced by nothing (single quotes keep a $ as it is)"
            case .unsetEnvironment: "variables without a value here are unset in the containers"
            }
        }
    }

    public var place: Place
    /// A single line, without the position.
    public var message: String
    public var cause: Cause
    var kind: Kind
    /// The variable that the warning is about, if any.
    var subject = ""

    public init(_ message: String, at place: Place, cause: Cause = .setting) {
        self.message = message.asShortLine
        self.place = place
        self.cause = cause
        kind = .like(WarningSummary.general(self.message))
    }

    /// `compose.yml:4: services.web.devices is not supported and ignored`.
    public var description: String { "\(place.lineDescription): \(message)" }
}

extension String {
    /// A message as one line of limited length.
    fileprivate var asShortLine: String {
        let line = shortened(toScalars: ComposeLimits.messageCharacters)
        guard line.utf8.contains(UInt8(ascii: "\n")) else { return line }
        return line.unicodeScalars.map { $0 == "\n" ? "\\n" : String($0) }.joined()
    }
}

/// The account of one reading of a stack: its budget, and its warnings without duplicates, in the order of the file's
/// sections.
struct Diagnostics {
    var budget = ComposeBudget()
    /// By service name; see ``StackPlan/interpretedLines``.
    var interpretedLines: [String: [InterpretedLine]] = [:]
    var missingValues: [MissingValue] = []
    var inputs = KeptInputs()
    /// The profiles of each service that has some, by its written key.
    var profiles: [String: [String]] = [:]
    var optionalFiles: Set<String> = []
    /// The variables that env files provide for interpolation.
    var fileVariables: Set<String> = []
    /// The variables that lines of env files use.
    var variablesInLines: Set<String> = []
    /// Maps each of ``StoredVariables/untrusted``, and each line of an env file that uses one, to its stored variable.
    var untrustedVariables: [String: String] = [:]
    /// See ``StoredVariables/justSet``.
    var justSetVariables: Set<String> = []
    /// By service name.
    var dotEnvLines: [String: DotEnvLines] = [:]
    /// The variables that the compose files may use, in any profile. Empty unless the stack has stored ones.
    var mentionedVariables: Set<String> = []
    /// See ``StackPlan/namedVariables``.
    var namedVariables: Set<String> = []
    /// See ``StackPlan/unsetInLines``.
    var unsetInLines: [Place: [String]] = [:]
    /// The lines of env files that use an unset variable, by the variable that they set.
    var incompleteLines: [String: Place] = [:]
    /// The settings with a required file that could not be read, such as `services.web.env_file`.
    var unreadFiles: Set<String> = []
    private(set) var warnings: [ComposeWarning] = []
    private var seen: Set<ComposeWarning> = []
    private(set) var refusedKeys: [RefusedKey] = []
    /// By service name; see ``StackPlan/logFaults``.
    private(set) var logFaults: [String: ComposeError] = [:]

    mutating func note(_ fault: ComposeError, inLogDriverOf service: String) { logFaults[service] = fault }

    mutating func warn(_ message: String, at place: Place, cause: ComposeWarning.Cause = .setting) {
        add(ComposeWarning(message, at: place, cause: cause))
    }

    mutating func warn(_ message: String, at place: Place, kind: ComposeWarning.Kind, of subject: String) {
        var warning = ComposeWarning(message, at: place)
        warning.kind = kind
        warning.subject = subject
        add(warning)
    }

    mutating func add(_ warning: ComposeWarning) {
        // A YAML alias visits the same position again.
        if seen.insert(warning).inserted { warnings.append(warning) }
    }

    /// Warns about an unsupported key, except for `x-` extension keys.
    mutating func unsupported(_ field: Field, advice: String = "", cause: ComposeWarning.Cause = .setting) {
        guard !field.key.hasPrefix("x-") else { return }
        let advice = advice.isEmpty ? KnownKeys.advice(for: field) : advice
        warn("\(field.path) is not supported and ignored" + advice, at: field.keyPlace, cause: cause)
        guard KnownKeys.lacks(field) else { return }
        let remedy = advice.isEmpty ? "; remove it, or begin it with x- if it is your own" : advice
        refuse(field, "\(field.path) is not a key of compose files" + remedy, at: field.keyPlace)
    }

    /// Warns about one of this project's `x-` keys that is misspelt or misplaced.
    ///
    /// - Parameter isOurs: false if it may be somebody else's key, which stops no deployment.
    mutating func misspelt(_ field: Field, advice: String, cause: ComposeWarning.Cause = .setting, isOurs: Bool = true)
    {
        let message = "\(field.path) is ignored" + advice
        warn(message, at: field.keyPlace, cause: cause)
        if isOurs { refuse(field, message, at: field.keyPlace) }
    }

    /// Notes a ``RefusedKey``. The caller warns of it, for the stacks that already run with it.
    mutating func refuse(_ field: Field, _ message: String, at place: Place) {
        refusedKeys.append(
            RefusedKey(path: field.path, error: ComposeError(message, at: place), keyPlace: field.keyPlace))
    }

    /// Warns about unset variables in the merged files, about variables in keys, which are not interpolated, and about
    /// typographic quotes, which YAML does not treat as quotes.
    mutating func unsetVariables(in element: Element, path: String) {
        switch element.content {
        case .null: break
        case .scalar(let scalar):
            for name in scalar.unset { unset(name, in: path, at: element.place) }
            // A service's reader notes those of its environment, with each variable's name.
            let hasVariables: Bool = scalar.written != nil || scalar.writtenInList != nil
            if hasVariables, !(path + ".").contains(".environment.") || path.contains(".x-pre-deploy.") {
                noteMissingValues(in: element, path: path)
            }
            if let first = scalar.text.first, "“”„‘".contains(first), scalar.isPlain {
                warn("\(path): \(first) is part of the value: write \" for quotes", at: element.place)
            }
        case .list(let items): for item in items { unsetVariables(in: item, path: path) }
        case .map(let entries):
            for entry in entries {
                if entry.key.contains("${") {
                    warn("\(path): variables in keys are not replaced: write a list of KEY=VALUE", at: entry.keyPlace)
                }
                unsetVariables(in: entry.value, path: path.isEmpty ? entry.key : "\(path).\(entry.key)")
            }
        }
    }

    /// - Parameter path: the setting that uses the variable; nil in an env file.
    mutating func unset(_ variable: String, in path: String?, at place: Place) {
        let text = "the variable \(variable) is not set and replaced by nothing"
        if let path {
            warn("\(path): \(text)", at: place, kind: .unsetVariables, of: variable)
        } else {
            warn(text + "; single quotes keep a $ as it is", at: place, kind: .unsetInValues, of: variable)
        }
    }
}
