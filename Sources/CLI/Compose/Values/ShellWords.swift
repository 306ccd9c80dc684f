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
        // Appends in place: a long word must not be copied for each character.
        func add(_ text: String) {
            if word == nil { word = text } else { word?.append(text) }
        }
        while let character = characters.next() {
            switch (quote, character) {
            case (nil, "'"), (nil, "\""):
                quote = character
                add("")
            case ("'", "'"), ("\"", "\""): quote = nil
            case (nil, "\\"):
                guard let next = characters.next() else { return nil }
                add(next == "\n" ? "" : String(next))
            case ("\"", "\\"):
                guard let next = characters.next() else { return nil }
                let isEscape = "\"\\$`\n".contains(next)
                add((isEscape ? "" : "\\") + String(next))
            // The rest of the line is a comment.
            case (nil, "#") where word == nil && hasComments:
                while let next = characters.next(), !next.isNewline {}
            case (nil, _) where character.isWhitespace:
                if let finished = word { words.append(finished) }
                word = nil
            default: add(String(character))
            }
        }
        guard quote == nil else { return nil }
        if let word { words.append(word) }
        return words
    }
}
