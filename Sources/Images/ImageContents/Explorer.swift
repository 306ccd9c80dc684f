import Primitives

/// The state of the interactive image explorer. The screen is derived from this value, and ``press(_:)`` handles keys.
public struct Explorer: Sendable {
    enum Panel: Hashable { case layers, files }
    enum Order: Hashable { case name, size }

    /// The baseline that the files are compared with.
    enum Range: Hashable {
        /// The state before this layer.
        case layer
        /// The lowest layer.
        case all
    }

    /// A line of the tree.
    struct Row: Hashable {
        var node: Int
        var depth: Int
        var isLast: Bool
        /// One bit per ancestor directory whose guide line continues past this row, outermost first.
        var guides: UInt64
    }

    let image: ImageContents
    let figures: ImageEfficiency
    private var panel = Panel.layers
    private(set) var layer = 0
    private var range = Range.layer
    private(set) var order = Order.name
    private(set) var hidden: Set<LayerChange> = []
    private var showsAttributes = true
    private var showsHelp = false
    /// Expanded directories.
    private var unfolded: Set<Int> = [0]
    private(set) var filter = ""
    private var isTyping = false
    private(set) var comparison: Comparison
    private(set) var rows: [Row] = []
    /// An index into ``rows``.
    private(set) var cursor = 0
    /// Lines per page, from the most recent screen size.
    private var pageRows = 20

    /// - Parameter image: must be complete.
    public init(_ image: ImageContents) {
        self.image = image
        figures = ImageEfficiency(image)
        comparison = Comparison(image.tree, from: -1, to: 0)
        arrange()
    }

    /// Sets the page size for page up and page down from the screen height.
    public mutating func resize(rows: Int) { pageRows = max(1, rows - 4) }

    // MARK: Keys

    /// - Returns: false if the user quits.
    public mutating func press(_ key: Key) -> Bool {
        if isTyping { return type(key) }
        if showsHelp {
            showsHelp = false
            return key != .control("c")
        }
        switch key {
        case .control("c"), .character("q"): return false
        case .escape: if !filter.isEmpty { setFilter("") }
        case .character("?"), .character("h"): showsHelp = true
        case .tab, .backTab: panel = panel == .layers ? .files : .layers
        case .character("/"), .control("f"): (panel, isTyping) = (.files, true)
        case .character("a"), .control("a"): toggle(.added)
        case .character("r"), .control("r"): toggle(.removed)
        case .character("m"): toggle(.changed)
        case .character("u"), .control("u"): toggle(.same)
        case .character("b"), .control("b"): showsAttributes.toggle()
        case .character("o"), .control("o"):
            order = order == .name ? .size : .name
            arrange()
        case .character("l"), .control("l"): compare(layer, range == .layer ? .all : .layer)
        case .control(" "):
            unfolded = unfolded.count > 1 ? [0] : Set(image.tree.nodes.indices)
            arrange()
        default: move(key)
        }
        return true
    }

    private mutating func type(_ key: Key) -> Bool {
        switch key {
        case .control("c"): return false
        case .escape:
            isTyping = false
            setFilter("")
        case .enter, .tab, .up, .down: isTyping = false
        case .backspace: setFilter(String(filter.dropLast()))
        case .character(let letter):
            if filter.count < ImageContentsLimits.filterCharacters { setFilter(filter + String(letter)) }
        default: break
        }
        return true
    }

    private mutating func move(_ key: Key) {
        let step: Int? =
            switch key {
            case .up, .character("k"): -1
            case .down, .character("j"): 1
            case .pageUp: -pageRows
            case .pageDown: pageRows
            case .home, .character("g"): -Int.max
            case .end, .character("G"): Int.max
            default: nil
            }
        switch (panel, step) {
        case (.layers, let step?): compare(Explorer.moved(layer, by: step, count: image.layers.count), range)
        case (.files, let step?): cursor = Explorer.moved(cursor, by: step, count: rows.count)
        case (.files, nil): fold(key)
        case (.layers, nil): if [.enter, .right].contains(key) { panel = .files }
        }
    }

    private static func moved(_ place: Int, by step: Int, count: Int) -> Int {
        let (sum, overflow) = place.addingReportingOverflow(step)
        return max(0, min(count - 1, overflow ? (step < 0 ? 0 : count) : sum))
    }

    private mutating func fold(_ key: Key) {
        guard rows.indices.contains(cursor) else { return }
        let node = rows[cursor].node
        switch key {
        case .character(" "), .enter:
            if unfolded.remove(node) == nil { unfolded.insert(node) }
        case .right: unfolded.insert(node)
        case .left:
            // On a collapsed entry, move to the parent directory.
            if unfolded.remove(node) == nil {
                let parent = image.tree.nodes[node].parent
                cursor = rows.firstIndex { $0.node == parent } ?? cursor
                return
            }
        default: return
        }
        arrange()
    }

    private mutating func toggle(_ change: LayerChange) {
        if hidden.remove(change) == nil { hidden.insert(change) }
        arrange()
    }

    private mutating func setFilter(_ text: String) {
        filter = text
        arrange()
    }

    private mutating func compare(_ layer: Int, _ range: Range) {
        (self.layer, self.range) = (layer, range)
        comparison = Comparison(image.tree, from: range == .all && layer > 0 ? 0 : layer - 1, to: layer)
        arrange()
    }

    // MARK: Lines

    /// Rebuilds the rows of the tree. The cursor stays on its entry if that is still visible.
    private mutating func arrange() {
        let former = rows.indices.contains(cursor) ? rows[cursor].node : nil
        let visible = PathSearch(filter).visible(in: image.tree)
        rows = []
        add(childrenOf: 0, depth: 0, guides: 0, visible)
        cursor = former.flatMap { node in rows.firstIndex { $0.node == node } } ?? min(cursor, max(0, rows.count - 1))
    }

    private mutating func add(childrenOf node: Int, depth: Int, guides: UInt64, _ visible: [Bool]?) {
        var children = image.tree.nodes[node].children.filter { child in
            guard let change = comparison.changes[child] else { return false }
            return !hidden.contains(change) && visible?[child] ?? true
        }
        let (nodes, sizes) = (image.tree.nodes, comparison.sizes)
        children.sort { a, b in
            if order == .size, sizes[a] != sizes[b] { return sizes[a] > sizes[b] }
            return nodes[a].name < nodes[b].name
        }
        for child in children {
            let isLast = child == children.last
            rows.append(Row(node: child, depth: depth, isLast: isLast, guides: guides))
            // Search results are shown even inside collapsed directories.
            guard unfolded.contains(child) || visible != nil else { continue }
            let guide: UInt64 = isLast || depth >= UInt64.bitWidth ? 0 : 1 << UInt64(depth)
            add(childrenOf: child, depth: depth + 1, guides: guides | guide, visible)
        }
    }

    private func isUnfolded(_ node: Int) -> Bool { unfolded.contains(node) || !filter.isEmpty }
}

/// Case-insensitive substring search over paths.
struct PathSearch {
    private let text: String

    init(_ text: String) { self.text = text.lowercased() }

    /// Marks the matching nodes, their descendants and their ancestors; nil if everything is visible.
    func visible(in tree: FileTree) -> [Bool]? {
        guard !text.isEmpty else { return nil }
        let isPath = text.contains("/")
        var found = tree.nodes.indices.map { node in
            node != 0 && (isPath ? tree.path(of: node) : tree.nodes[node].name).text.lowercased().contains(text)
        }
        for (index, node) in tree.nodes.enumerated().dropFirst() where found[node.parent] { found[index] = true }
        for (index, node) in tree.nodes.enumerated().dropFirst().reversed() where found[index] {
            found[node.parent] = true
        }
        return found
    }
}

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
