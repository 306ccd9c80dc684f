/// Rendering.
extension Explorer {
    /// Below this width one panel is shown at a time.
    private static let columnsForBoth = 90
    private static let layerColumnsMax = 80

    /// Renders `rows` lines, each `columns` wide.
    public func screen(columns: Int, rows: Int) -> [ScreenLine] {
        let height = max(0, rows - 1)
        let lines: [ScreenLine]
        if showsHelp {
            lines = Explorer.help
        } else if columns < Explorer.columnsForBoth {
            lines = panel == .layers ? layerPanel(height, columns) : filePanel(height)
        } else {
            let width = min(columns * 2 / 5, Explorer.layerColumnsMax)
            let (left, right) = (layerPanel(height, width), filePanel(height))
            lines = (0..<height).map { index in
                (index < left.count ? left[index] : ScreenLine()).fitted(to: width) + ScreenLine(" │ ", .faint)
                    + (index < right.count ? right[index] : ScreenLine())
            }
        }
        let body = (0..<height).map { $0 < lines.count ? lines[$0] : ScreenLine() }
        return (body + [footer]).prefix(rows).map { $0.fitted(to: columns) }
    }

    private var footer: ScreenLine {
        if isTyping || !filter.isEmpty {
            var line = ScreenLine("Filter: ", .title)
            line.add(PrintableText(escaping: filter))
            line.add(isTyping ? "▏ enter keeps it, escape ends it" : "  escape ends it", isTyping ? .plain : .faint)
            return line
        }
        return ScreenLine(
            panel == .layers
                ? "q quit  tab files  ↑↓ layer  l all changes so far  / filter  ? help"
                : "q quit  tab layers  space fold  ^space fold all  a r m u show or hide  / filter  ? help", .faint)
    }

    static let help: [ScreenLine] = [
        ScreenLine("Keys", .title), "↑ ↓ k j, page up and down, home, end   move",
        "tab                                    go to the other side",
        "space, enter                           open or close a folder; → opens, ← closes or goes up",
        "ctrl-space                             open or close all folders",
        "/ or ctrl-f                            show what has this text in its name, or, with a slash, in its path",
        "a, r, m, u                             hide or show what is added, removed, modified, unmodified",
        "l                                      compare with the layer before, or with the lowest one",
        "o                                      sort by name or by size",
        "b                                      hide or show permissions and owners",
        "q, ctrl-c                              quit", "",
        ScreenLine("added", .added), ScreenLine("changed", .changed), ScreenLine("removed", .removed),
    ]

    /// The visible range of a list, which contains the selected line.
    private static func window(of count: Int, around chosen: Int, room: Int) -> Swift.Range<Int> {
        let start = max(0, min(chosen - room / 2, count - room))
        return start..<min(count, start + max(0, room))
    }

    // MARK: Layers

    private func layerPanel(_ height: Int, _ columns: Int) -> [ScreenLine] {
        var lines = [ScreenLine("Layers", panel == .layers ? .title : .faint)]
        let room = max(1, min(image.layers.count, height / 2))
        for index in Explorer.window(of: image.layers.count, around: layer, room: room) {
            var line = ScreenLine(PrintableText(bytes: image.layers[index].sizeBytes).right(in: 9))
            line.add("  ")
            line.add(image.layers[index].command)
            if index == layer { line.mark() }
            lines.append(line)
        }
        lines.append(ScreenLine())
        if image.layers.indices.contains(layer) {
            lines += [ScreenLine("Layer", .title), ScreenLine(image.layers[layer].digest, .faint)]
            lines += Explorer.wrapped(image.layers[layer].command, columns: columns, linesMax: 4)
            lines.append(ScreenLine())
        }
        return lines + figureLines(height)
    }

    private static func wrapped(_ text: PrintableText, columns: Int, linesMax: Int) -> [ScreenLine] {
        var (lines, line) = ([String](), "")
        for word in text.text.split(separator: " ") {
            if !line.isEmpty, line.count + word.count >= columns {
                lines.append(line)
                line = ""
            }
            line += (line.isEmpty ? "" : " ") + word
        }
        return (lines + [line]).prefix(linesMax).map { ScreenLine(PrintableText(escaped: $0)) }
    }

    private func figureLines(_ height: Int) -> [ScreenLine] {
        func line(_ title: PrintableText, _ value: PrintableText) -> ScreenLine {
            ScreenLine(title + PrintableText(blanks: 12 - title.columns) + value)
        }
        var lines = [
            ScreenLine("Image", .title), line("name", image.names.first ?? image.id),
            line("size", PrintableText(bytes: figures.totalBytes)),
            line("wasted", PrintableText(bytes: figures.wastedBytes)),
            line("efficiency", PrintableText(part: figures.efficiency)), ScreenLine(),
        ]
        guard !figures.waste.isEmpty else { return lines }
        lines.append(ScreenLine("   Wasted  Layers  Path", .title))
        for path in figures.waste.prefix(height) {
            let count = PrintableText(escaped: "\(path.layers)").right(in: 8)
            lines.append(ScreenLine(PrintableText(bytes: path.wastedBytes).right(in: 9) + count + "  " + path.path))
        }
        return lines
    }

    // MARK: Files

    private func filePanel(_ height: Int) -> [ScreenLine] {
        let title: PrintableText = range == .layer ? "Changes of this layer" : "Changes of all layers above the lowest"
        var lines = [ScreenLine(title, panel == .files ? .title : .faint)]
        let heading: PrintableText = showsAttributes ? "Permissions  User:Group       Size  Files" : "     Size  Files"
        lines.append(ScreenLine(heading, .faint))
        for index in Explorer.window(of: rows.count, around: cursor, room: max(1, height - 2)) {
            var line = fileLine(rows[index])
            if index == cursor, panel == .files { line.mark() }
            lines.append(line)
        }
        if rows.isEmpty { lines.append(ScreenLine("Nothing to show.", .faint)) }
        return lines
    }

    private func fileLine(_ row: Row) -> ScreenLine {
        let node = image.tree.nodes[row.node]
        let change = comparison.changes[row.node]
        let file = node.file(at: change == .removed ? layer - 1 : layer) ?? node.file(at: 0)
        var line = ScreenLine()
        if showsAttributes, let file {
            let owner = PrintableText(escaped: "\(file.owner):\(file.group)")
            line.add(PrintableText(escaped: file.permissions) + "  " + owner.right(in: 11), .faint)
        }
        line.add(PrintableText(bytes: comparison.sizes[row.node]).right(in: showsAttributes ? 11 : 9) + "  ")
        let guides = (0..<row.depth).map { depth in
            depth < UInt64.bitWidth && row.guides & (1 << UInt64(depth)) != 0 ? "│  " : "   "
        }
        line.add(PrintableText(escaped: guides.joined()) + (row.isLast ? "└─ " : "├─ "), .faint)
        var name = node.name
        switch file?.kind {
        case .folder: name = name + (node.children.isEmpty || isUnfolded(row.node) ? "/" : "/ …")
        case .link(let target), .hardLink(let target): name = name + " → " + target
        default: break
        }
        let style: ScreenLine.Style =
            switch change {
            case .added: .added
            case .changed: .changed
            case .removed: .removed
            case .same, nil: .plain
            }
        line.add(name, style)
        return line
    }
}

extension ScreenLine: ExpressibleByStringLiteral {
    public init(stringLiteral text: StaticString) { self.init(PrintableText(stringLiteral: text)) }
}
