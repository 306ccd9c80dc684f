import Primitives
import Testing

@testable import ImageContents

/// Three layers: a base, one that changes, adds and removes, and one that removes a folder.
private func example() throws -> ImageContents {
    let text = """
        image\tsha256:0\tweb:1
        layer\tsha256:1\t/bin/sh -c #(nop) ADD rootfs.tar /
        d\t755\t0\t0\t0\tetc
        f\t644\t0\t0\t100\tetc/hosts
        f\t644\t0\t0\t50\tetc/passwd
        d\t755\t0\t0\t0\tvar/cache
        f\t644\t0\t0\t400\tvar/cache/lists
        l\t777\t0\t0\t0\tbin\tusr/bin
        layer\tsha256:2\t/bin/sh -c install
        f\t600\t0\t0\t100\tetc/hosts
        w\t0\t0\t0\t0\tetc/passwd
        d\t755\t0\t0\t0\tusr/bin
        f\t755\t0\t0\t250\tusr/bin/serve
        layer\tsha256:3\tRUN rm -r /var/cache
        w\t0\t0\t0\t0\tvar/cache
        end
        """
    var image = ImageContents()
    for line in text.split(separator: "\n") { try image.add(try ContentLine(parsing: line)) }
    return image
}

@Suite struct ImageFiguresTests {
    @Test func overwrittenAndRemovedFilesCountAsWaste() throws {
        let image = try example()
        #expect(image.isComplete)
        #expect(image.layers.map(\.sizeBytes) == [550, 350, 0])
        #expect(image.layers.map(\.command) == ["ADD rootfs.tar /", "RUN install", "RUN rm -r /var/cache"])
        let figures = ImageEfficiency(image)
        #expect((figures.totalBytes, figures.userBytes, figures.wastedBytes) == (900, 350, 550))
        #expect(
            figures.waste == [
                .init(path: "/var/cache/lists", layers: 2, wastedBytes: 400),
                .init(path: "/etc/hosts", layers: 2, wastedBytes: 100),
                .init(path: "/etc/passwd", layers: 2, wastedBytes: 50),
            ])
        #expect(abs(figures.efficiency - 350.0 / 900) < 1e-9)
        var other = figures
        let shares = [0, 1, 550, 1100].map { (bytes: Int64) in
            other.userBytes = bytes
            return other.userWaste
        }
        #expect(shares == [1, 1, 1, 0.5])
    }

    @Test func thresholdsPassFailOrAreSkipped() throws {
        let figures = ImageEfficiency(try example())
        let thresholds = ImageThresholds(lowestEfficiency: 0.38, highestWastedBytes: 549, highestUserWaste: nil)
        #expect(ImageThresholds.Rule.allCases.map { thresholds.outcome(of: $0, for: figures) } == [true, false, nil])
        let empty = ImageEfficiency(ImageContents())
        #expect((empty.efficiency, empty.userWaste) == (1, 0))
    }

    @Test func contentLinesOutOfOrderAreRejected() {
        var image = ImageContents()
        #expect(throws: Failure.self) { try image.add(.file(.init(path: "a", kind: .file))) }
        #expect(throws: Never.self) { try image.add(.end) }
        #expect(throws: Failure.self) { try image.add(.end) }
    }

    /// A file that replaces a directory removes its contents. Removals affect only lower layers, in any order of
    /// entries.
    @Test func aLayersRemovalsAreAboutTheLayersBelow() {
        var tree = FileTree()
        tree.add([.init(path: "a/b/c", kind: .file, sizeBytes: 1), .init(path: "d/e", kind: .file, sizeBytes: 2)])
        tree.add([
            .init(path: "a", kind: .file, sizeBytes: 3), .init(path: "d/new", kind: .file, sizeBytes: 4),
            .init(path: "d", kind: .emptying),
        ])
        let now = tree.nodes.filter { $0.name != "" && $0.file(at: 1) != nil }.map(\.name)
        #expect(now == ["a", "d", "new"])
        #expect(tree.nodes.first { $0.name == "c" }?.file(at: 0)?.sizeBytes == 1)
    }
}

extension ImageFiguresTests {
    @Test func aPathLeadsThroughTheLinksOfLowerLayers() {
        var tree = FileTree()
        tree.add([
            .init(path: "usr/lib/old", kind: .file, sizeBytes: 1), .init(path: "lib", kind: .link(target: "usr/lib")),
            .init(path: "round", kind: .link(target: "round")), .init(path: "up", kind: .link(target: "/usr/../opt")),
        ])
        tree.add([
            .init(path: "lib/new", kind: .file), .init(path: "lib/old", kind: .removal),
            .init(path: "round/x", kind: .file), .init(path: "up/y", kind: .file),
        ])
        let now = tree.nodes.indices.dropFirst().filter { tree.nodes[$0].file(at: 1) != nil }.map { tree.path(of: $0) }
        #expect(now == ["/usr", "/usr/lib", "/lib", "/round", "/up", "/usr/lib/new", "/round/x", "/opt", "/opt/y"])
    }
}

@Suite struct ExplorerTests {
    private func lines(_ explorer: Explorer, columns: Int = 60, rows: Int = 12) -> [String] {
        explorer.screen(columns: columns, rows: rows).map { line in
            String(line.text.reversed().drop { $0 == " " }.reversed())
        }
    }

    private func explorer(_ keys: Key...) throws -> Explorer {
        var explorer = Explorer(try example())
        for key in keys { _ = explorer.press(key) }
        return explorer
    }

    @Test func theFilesOfALayerAreATree() throws {
        let explorer = try explorer(.down, .tab, .character("b"), .control(" "))
        #expect(
            lines(explorer) == [
                "Changes of this layer", "     Size  Files", "      0 B  ├─ bin → usr/bin", "    100 B  ├─ etc/",
                "    100 B  │  ├─ hosts", "     50 B  │  └─ passwd", "    250 B  ├─ usr/", "    250 B  │  └─ bin/",
                "    250 B  │     └─ serve", "    400 B  └─ var/", "    400 B     └─ cache/",
                "q quit  tab layers  space fold  ^space fold all  a r m u sh…",
            ])
        let changes = explorer.rows.map { explorer.comparison.changes[$0.node] }
        #expect(changes == [.same, .changed, .changed, .removed, .added, .added, .added, .same, .same, .same])
    }

    @Test func foldersOpenAndCloseUnderTheCursor() throws {
        var explorer = try explorer(.tab)
        #expect(explorer.rows.count == 3)
        for key in [Key.down, .character(" "), .down] { _ = explorer.press(key) }
        #expect(explorer.rows.count == 5 && explorer.cursor == 2)
        // The first key moves from a file to its directory; the second collapses it.
        for key in [Key.left, .left] { _ = explorer.press(key) }
        #expect(explorer.rows.count == 3 && explorer.cursor == 1)
        for key in [Key.end, .end, .pageDown, .down] { _ = explorer.press(key) }
        #expect(explorer.cursor == 2)
        _ = explorer.press(.home)
        #expect(explorer.cursor == 0)
    }

    @Test func typedTextFiltersTheTree() throws {
        var explorer = try explorer(.character("/"), .character("H"), .character("o"), .character("q"))
        #expect(explorer.rows.isEmpty)
        _ = explorer.press(.backspace)
        #expect(explorer.rows.map { explorer.image.tree.nodes[$0.node].name } == ["etc", "hosts"])
        #expect(lines(explorer).last?.hasPrefix("Filter: Ho") == true)
        _ = explorer.press(.enter)
        _ = explorer.press(.control("f"))
        for key in [Key.backspace, .backspace, .character("r"), .character("/"), .character("c")] {
            _ = explorer.press(key)
        }
        #expect(explorer.rows.count == 3)
        let goesOn = explorer.press(.escape)
        #expect(goesOn && explorer.rows.count == 3 && explorer.filter.isEmpty)
    }

    @Test func kindsOfChangesAreHidden() throws {
        var explorer = try explorer(.down, .tab, .control(" "), .character("u"))
        #expect(explorer.rows.count == 6)
        for key in [Key.control("a"), .control("r")] { _ = explorer.press(key) }
        #expect(explorer.rows.map { explorer.image.tree.nodes[$0.node].name } == ["etc", "hosts"])
        _ = explorer.press(.character("m"))
        #expect(explorer.rows.isEmpty)
    }

    /// The last layer removes files of the first.
    @Test func allLayersAreComparedWithTheLowest() throws {
        let explorer = try explorer(.end, .character("l"), .tab, .control(" "), .character("o"), .character("u"))
        let names = explorer.rows.map { explorer.image.tree.nodes[$0.node].name }
        #expect(names == ["usr", "bin", "serve", "etc", "hosts", "passwd", "var", "cache", "lists"])
    }

    @Test func theScreenFitsAnyTerminalSize() throws {
        let explorer = try explorer()
        for (columns, rows) in [(200, 50), (90, 24), (89, 3), (20, 1), (1, 2)] {
            let lines = explorer.screen(columns: columns, rows: rows)
            #expect(lines.count == rows)
            #expect(lines.allSatisfy { $0.columns == columns }, "\(columns)")
        }
        var help = explorer
        _ = help.press(.character("?"))
        #expect(lines(help).first == "Keys")
        _ = help.press(.character("x"))
        #expect(lines(help).first == "Layers")
        let goesOn = help.press(.character("q"))
        #expect(!goesOn)
        #expect(lines(Explorer(ImageContents())).first == "Layers")
    }

    @Test func keysAreReadAsTerminalsSendThem() {
        let sent = "\u{1b}[A\u{1b}OB\u{1b}[5~\u{1b}[1;5C\u{1b}[99~/é\r\t\u{7f}\u{6}\0\u{1b}"
        #expect(
            Key.read(Array(sent.utf8)) == [
                .up, .down, .pageUp, .right, .character("/"), .character("é"), .enter, .tab, .backspace, .control("f"),
                .control(" "), .escape,
            ])
    }

    /// A name in an image must not send control sequences to the user's terminal.
    @Test func controlCharactersInNamesAreEscapedOnScreen() throws {
        var image = ImageContents()
        try image.add(.image(id: "1", names: [PrintableText(escaping: "\u{1b}]0;x\u{7}")]))
        try image.add(.layer(digest: "1", command: PrintableText(escaping: "\u{1b}[2J")))
        try image.add(.file(.init(path: PrintableText(escaping: "a\u{1b}[31m\r\n"), kind: .file)))
        try image.add(.end)
        let text = Explorer(image).screen(columns: 200, rows: 40).map(\.text).joined()
        #expect(text.contains(#"a\x1b[31m\x0d\x0a"#))
        #expect(text.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control })
    }
}
