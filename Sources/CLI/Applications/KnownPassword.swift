import ClusterModel
import Compose
import Crypto

/// A password that a template spells out, so that everybody knows it.
///
/// It is replaced where it is the whole value of a password's variable, or the password of a URL. The same text may
/// also be an image, a user or a database, as `umami` is, and stays there.
struct KnownPassword {
    private static let generatedCharacters: Int = 32
    /// A shorter value may be a part of a password by chance.
    private static let tellingCharacters: Int = 8

    let text: String
    /// The variables of containers that have it as their whole value; sorted.
    let names: [String]

    static func isName(_ name: String) -> Bool {
        name.wholeMatch(of: /(?i)\w*(?:PASSWORD|PASSWD|SECRET)|(?:\w*_)?(?:PASS|PWD)/) != nil
    }

    /// - Parameter stored: the generated and given values.
    static func all(in plan: StackPlan, besides stored: [String: String]) -> [KnownPassword] {
        var found: [String: Set<String>] = [:]
        for line in plan.services.flatMap(\.spec.task.container.environment) {
            let name: String = String(line.prefix { $0 != "=" })
            let value: String = String(line.dropFirst(name.count + 1))
            let isSwitchOrPath: Bool = value.wholeMatch(of: /(?i)|true|false|yes|no|on|off|none|null|0|1|\/.*/) != nil
            let isStored: Bool = stored.contains { key, own in
                own.count >= tellingCharacters ? value.contains(own) : isName(key) && value == own
            }
            guard isName(name), !isSwitchOrPath, !isStored else { continue }
            found[value, default: []].insert(name)
        }
        return found.sorted { $0.key < $1.key }.map { KnownPassword(text: $0.key, names: $0.value.sorted()) }
    }

    /// Keeps the length of a long key, and the kinds of characters that a program may demand.
    private func generated() -> String {
        let count: Int = max(Self.generatedCharacters, text.count)
        if text.allSatisfy({ $0.isLowercase || $0.isNumber || $0 == "_" }) {
            return TemplateValues.random(count, radix: 16)
        }
        return "Aa1-" + TemplateValues.random(count - 4, radix: 16)
    }

    /// Nil if the password would remain somewhere, so that a client and its server might no longer agree.
    ///
    /// - Parameter given: the user's values by the names of variables.
    func replaced(in former: TemplateTexts, given: [String: String]) -> TemplateTexts? {
        // A hash or an encoded key has a form that a random text lacks.
        let chosen: String? = names.compactMap { given[$0] }.first
        guard chosen != nil || !text.contains(/[$:=]/) else { return nil }
        let common: String = chosen ?? generated()
        var texts: TemplateTexts = former
        /// Stores the new password under a name that means nothing else.
        func variable(for name: String) -> String {
            let value: String = given[name] ?? common
            var key: String = name
            while ![nil, text, value].contains(texts.variables[key] ?? texts.values[key])
                || former.named.contains(where: { $0.name == key && ![nil, text].contains($0.fallback) })
            {
                key += "_"
            }
            texts.values[key] = nil
            texts.variables[key] = value
            return key
        }
        for (key, value) in former.values where value == text && Self.isName(key) { _ = variable(for: key) }
        for known in former.named where known.fallback == text && Self.isName(known.name) {
            if (texts.variables[known.name] ?? texts.values[known.name] ?? "").isEmpty {
                texts.values[known.name] = nil
                _ = variable(for: known.name)
            }
        }
        for (key, value) in texts.values.merging(texts.variables, uniquingKeysWith: { $1 }) {
            let changed: String = replacingInURLs(of: value) { common }
            guard changed != value else { continue }
            texts.values[key] = nil
            texts.variables[key] = changed
        }
        // Braces would end a value in YAML's flow style, so the variables have none.
        let whole: String =
            #"\b([A-Za-z_]\w*+)(["']?(?::\h++["']?|=))"# + Self.escaped(text) + #"(?=["']?\h*+(?:[,}\]#\n]|$))"#
        guard let pattern = try? Regex<(Substring, Substring, Substring)>(whole) else { return nil }
        let assigned: String = former.compose.replacing(pattern.wordBoundaryKind(.simple)) { match in
            names.contains(String(match.1)) ? "\(match.1)\(match.2)$\(variable(for: String(match.1)))" : String(match.0)
        }
        texts.compose = replacingInURLs(of: assigned) { "$" + variable(for: names[0]) }
        guard let plan = try? texts.plan(), !remains(in: plan, files: texts.files) else { return nil }
        return texts
    }

    private static func escaped(_ text: String) -> String {
        text.unicodeScalars.map { "\\x{\(String($0.value, radix: 16))}" }.joined()
    }

    /// Also reads Go's form without a scheme, `user:password@tcp(db)`.
    private func replacingInURLs(of value: String, by new: () -> String) -> String {
        let old: String = ":\(text)@"
        return value.contains(old) ? value.replacing(old, with: ":\(new())@") : value
    }

    /// Whether a file has the text as a word, a setting has it after a word that announces a password, or a token
    /// depends on it.
    private func remains(in plan: StackPlan, files: [String: String]) -> Bool {
        let word: String = Self.escaped(text) + "(?![A-Za-z0-9])"
        let announced: String =
            #"(?i:(?:passw\w*+|pass|pwd?|secret\w*+|key|token|auth|identified by|\s-[apw])["'\s=:]*+|\s>)"# + word
        guard let anywhere = try? Regex("(?:^|[^A-Za-z0-9])" + word), let asPassword = try? Regex(announced) else {
            return true
        }
        let settings: [String] = plan.services.map(\.spec.task.container).flatMap { container in
            let commands: [[String]] = [container.command + container.arguments, container.healthcheck?.test ?? []]
            return container.environment + commands.map { $0.joined(separator: " ") }
        }
        return files.values.contains { $0.contains(anywhere) } || (settings + files.values).contains(where: signsToken)
            || settings.contains { $0.contains(asPassword) || $0.contains(":\(text)@") }
    }

    /// Whether a value has a JWT that is signed with the text, and that another key would make invalid.
    private func signsToken(in value: String) -> Bool {
        guard value.contains("eyJ") else { return false }
        let key: SymmetricKey = SymmetricKey(data: Array(text.utf8))
        return value.matches(of: /(eyJ[\w-]++\.[\w-]++)\.([\w-]++)/).contains { match in
            TemplateValues.base64URL(HMAC<SHA256>.authenticationCode(for: Array(match.1.utf8), using: key)) == match.2
        }
    }
}
