import ImageContents
import Primitives
import Testing

@Suite struct PrintableTextTests {
    @Test(arguments: [
        ("plain name.txt", "plain name.txt"), ("red\u{1b}[31m", #"red\x1b[31m"#),
        ("two\nlines\t", #"two\x0alines\x09"#),
        (#"back\slash"#, #"back\\slash"#), ("exe\u{202e}gpj", #"exe\u{202e}gpj"#), ("\u{9b}31m", #"\u{9b}31m"#),
        ("größe 漢字 🙂", "größe 漢字 🙂"),
    ])
    func controlCharactersAreEscaped(name: String, printed: String) {
        let text = PrintableText(escaping: name)
        #expect(text.text == printed)
        // Escaped text is not escaped again.
        #expect(PrintableText(escaped: text.text) == text)
    }

    /// The sender may not have escaped the text.
    @Test func preEscapedTextIsCheckedAgain() {
        #expect(PrintableText(escaped: "a\u{1b}c\\x1b").text == #"a\x1bc\x1b"#)
    }

    @Test func invalidUTF8BytesAreEscapedAsHex() {
        #expect(PrintableText(escaping: [0x61, 0xff, 0x0a] as [UInt8]).text == #"a\xff\x0a"#)
    }

    @Test func widthsAreMeasuredInTerminalColumns() {
        #expect(PrintableText(escaping: "漢字").columns == 4)
        #expect(PrintableText(escaping: "e\u{301}").columns == 1)
        #expect(PrintableText(escaping: "漢字漢字").cut(to: 6).text == "漢字…")
        #expect(PrintableText(escaping: "short").cut(to: 5).text == "short")
        #expect(PrintableText(escaping: "longer").cut(to: 0).text == "")
    }

    @Test func contentLinesRoundTrip() throws {
        let lines: [ContentLine] = [
            .image(id: "sha256:1", names: ["web:1", "web:2"]), .image(id: "sha256:1", names: []),
            .layer(digest: "sha256:2", command: PrintableText(escaping: "RUN printf 'a\tb\n'")),
            .file(.init(path: "", kind: .folder, mode: 0o1777, owner: 1, group: 2)),
            .file(.init(path: PrintableText(escaping: "a\tb"), kind: .file, mode: 0o4755, sizeBytes: .max)),
            .file(.init(path: "l", kind: .link(target: PrintableText(escaping: "x\\y")))),
            .file(.init(path: "h", kind: .hardLink(target: "a"))), .file(.init(path: "p", kind: .pipe)),
            .file(.init(path: "c", kind: .device)), .file(.init(path: "w", kind: .removal)),
            .file(.init(path: "o", kind: .emptying)), .end,
        ]
        for line in lines {
            #expect(line.text.last == "\n")
            #expect(try ContentLine(parsing: line.text.dropLast()) == line)
        }
        for text in [
            "", "x", "f\t644\t0\t0\t-1\ta", "f\t9\t0\t0\t0\ta", "z\t644\t0\t0\t0\ta", "layer\t1", "f\t644\t0\t0",
        ] {
            #expect(throws: Failure.self, "\(text)") { try ContentLine(parsing: text[...]) }
        }
    }
}
