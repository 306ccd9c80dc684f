/// Shell-style word splitting.
public enum ShellWords {
    /// Splits a command line as a shell does, without its expansions; nil for an unclosed quote or a trailing
    /// backslash.
    ///
    /// - Parameter hasComments: whether a word that begins with # starts a comment.
    public static func split(_ line: String, hasComments: Bool = true) -> [String]? {
        var words: [String] = []
        var word: String?
        var quote: Character?
        var characters = line.makeIterator()
        while let character = characters.next() {
            switch (quote, character) {
            case (nil, "'"), (nil, "\""):
                quote = character
                word = word ?? ""
            case ("'", "'"), ("\"", "\""): quote = nil
            case (nil, "\\"):
                guard let next = characters.next() else { return nil }
                word = (word ?? "") + (next == "\n" ? "" : String(next))
            case ("\"", "\\"):
                guard let next = characters.next() else { return nil }
                let isEscape = "\"\\$`\n".contains(next)
                word = (word ?? "") + (isEscape ? "" : "\\") + String(next)
            // The rest of the line is a comment.
            case (nil, "#") where word == nil && hasComments:
                while let next = characters.next(), !next.isNewline {}
            case (nil, _) where character.isWhitespace:
                if let finished = word { words.append(finished) }
                word = nil
            default: word = (word ?? "") + String(character)
            }
        }
        guard quote == nil else { return nil }
        if let word { words.append(word) }
        return words
    }
}
