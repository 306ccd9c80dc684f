/// A key press.
public enum Key: Hashable, Sendable {
    case character(Character)
    /// Holds the letter in lower case; a space means ctrl-space.
    case control(Character)
    case up, down, left, right, pageUp, pageDown, home, end
    case tab, backTab, enter, escape, backspace

    /// Decodes the known keys in terminal input. A lone escape byte is the Escape key; followed by other bytes it
    /// starts a sequence.
    public static func read(_ bytes: some Collection<UInt8>) -> [Key] {
        var keys: [Key] = []
        var rest = Array(bytes)[...]
        while let byte = rest.first {
            if byte == 0x1b, let (key, length) = sequence(rest) {
                if let key { keys.append(key) }
                rest = rest.dropFirst(length)
                continue
            }
            if byte >= 0x80 {
                // The lead byte gives the length of the UTF-8 sequence.
                let length = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2
                if let text = String(validating: rest.prefix(length), as: UTF8.self), let letter = text.first {
                    keys.append(.character(letter))
                }
                rest = rest.dropFirst(length)
                continue
            }
            keys.append(single(byte))
            rest = rest.dropFirst()
        }
        return keys
    }

    private static func single(_ byte: UInt8) -> Key {
        switch byte {
        case 0: .control(" ")
        case 9: .tab
        case 10, 13: .enter
        case 8, 0x7f: .backspace
        case 0x1b: .escape
        case ..<0x20: .control(Character(Unicode.Scalar(byte | 0x60)))
        default: .character(Character(Unicode.Scalar(byte)))
        }
    }

    /// Parses `ESC [ … letter` and `ESC O letter` (ECMA-48, xterm); nil if no sequence starts here. The key is nil for
    /// an unknown sequence.
    private static func sequence(_ bytes: ArraySlice<UInt8>) -> (key: Key?, length: Int)? {
        let body = bytes.dropFirst(2)
        guard let kind = bytes.dropFirst().first, kind == UInt8(ascii: "[") || kind == UInt8(ascii: "O"),
            let end = body.firstIndex(where: { (0x40...0x7e).contains($0) })
        else { return nil }
        let length = end - bytes.startIndex + 1
        let parameter = String(decoding: body[..<end], as: UTF8.self)
        let key: Key? =
            switch bytes[end] {
            case UInt8(ascii: "A"): .up
            case UInt8(ascii: "B"): .down
            case UInt8(ascii: "C"): .right
            case UInt8(ascii: "D"): .left
            case UInt8(ascii: "H"): .home
            case UInt8(ascii: "F"): .end
            case UInt8(ascii: "Z"): .backTab
            case UInt8(ascii: "~"):
                switch parameter {
                case "1", "7": .home
                case "4", "8": .end
                case "5": .pageUp
                case "6": .pageDown
                default: nil
                }
            default: nil
            }
        return (key, length)
    }
}
