import CommandSupport
import StackClient
import SwarmClient

/// A join token as users paste it: in quotes, wrapped over lines, or within the command that was printed with it. The
/// daemon validates the token.
struct PastedJoin: Hashable {
    private static let prefix = "SWMTKN"
    /// The length of a token's secret, in characters.
    private static let secretLength = 25

    private(set) var token: String
    /// The `HOST:PORT` words after the token, as in Docker's join command.
    private(set) var managers: [String] = []

    /// - Throws: ``CommandFailure`` for options and other words that would be lost.
    init(_ text: String) throws {
        let words = Pasted.words(text).map { $0.hasPrefix("--token=") ? String($0.dropFirst("--token=".count)) : $0 }
        guard let start = words.firstIndex(where: { $0.hasPrefix(PastedJoin.prefix) }) else {
            token = words.joined()
            return
        }
        token = words[start]
        if words[..<start].contains(where: { $0.hasPrefix("--") && $0 != "--token" }) { throw PastedJoin.surplus }
        // `init` prints "To add a manager …" after the command.
        for word in words[(start + 1)...].prefix(while: { $0 != "To" }) {
            if word.hasPrefix("--") { throw PastedJoin.surplus }
            if managers.isEmpty, isContinued(by: word) {
                token += word
            } else if PastedJoin.endsWithPort(word) {
                managers.append(word)
            } else {
                throw PastedJoin.surplus
            }
        }
    }

    /// Reads lines until the token is complete, because the writer may keep the input open.
    ///
    /// - Parameter nextLine: returns nil at the end of the input.
    static func read(isTerminal: Bool, nextLine: () throws -> String?) throws -> PastedJoin {
        var text = ""
        for _ in 0..<CommandLimits.joinTokenLines {
            guard let line = try nextLine() else { break }
            text += line + "\n"
            let join = try PastedJoin(text)
            // A user at a terminal gets an answer to each line.
            if isTerminal || join.isComplete && (!join.lacksAddresses || !join.managers.isEmpty) { return join }
        }
        return try PastedJoin(text)
    }

    /// Whether the token ends after its secret, as Docker Swarm's do.
    var lacksAddresses: Bool { parts.count == 4 && parts[3].count == PastedJoin.secretLength }

    /// `SWMTKN`, version, digest, secret, addresses.
    private var parts: [Substring] { token.split(separator: "-", maxSplits: 4, omittingEmptySubsequences: false) }

    private var isComplete: Bool {
        token.hasPrefix(PastedJoin.prefix) && (lacksAddresses || parts.count == 5 && PastedJoin.endsWithPort(token))
    }

    /// Whether a line break has separated the word from the token. It may do so before the addresses, between them, or
    /// within a port.
    private func isContinued(by word: String) -> Bool {
        !isComplete || word.hasPrefix("-") || word.prefix(while: { $0 != "," }).allSatisfy(\.isNumber)
    }

    private static func endsWithPort(_ text: String) -> Bool {
        guard let colon = text.lastIndex(of: ":"), UInt16(text[text.index(after: colon)...]) != nil else {
            return false
        }
        // The colons within brackets belong to an IPv6 address.
        return text[..<colon].last(where: { $0 == "[" || $0 == "]" }) != "["
    }

    /// The words are not repeated, because they may be part of the secret.
    private static var surplus: CommandFailure {
        CommandFailure(
            "the token comes with words that are not addresses of managers (HOST:PORT): give only the token, and "
                + "options as arguments of their own", status: .wrongUsage)
    }
}
