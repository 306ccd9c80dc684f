import Primitives

/// The wasted space in an image: files that a later layer replaces or removes are still stored and transferred.
public struct ImageEfficiency: Hashable, Sendable {
    public struct WastedPath: Hashable, Sendable {
        public var path: PrintableText
        /// The number of layers that contain the path, including removals.
        public var layers: Int
        public var wastedBytes: Int64
    }

    public var totalBytes: Int64 = 0
    /// Size of all layers except the lowest, which is usually a third-party base image.
    public var userBytes: Int64 = 0
    public var wastedBytes: Int64 = 0
    /// Largest first; at most a thousand.
    public var waste: [WastedPath] = []

    public init(_ image: ImageContents) {
        totalBytes = image.layers.reduce(0) { $0.saturatingAdd($1.sizeBytes) }
        userBytes = totalBytes - (image.layers.first?.sizeBytes ?? 0)
        var found: [(node: Int, bytes: Int64)] = []
        for (index, node) in image.tree.nodes.enumerated() {
            let bytes = node.versions.dropLast().reduce(Int64(0)) { $0.saturatingAdd($1.file?.sizeBytes ?? 0) }
            guard bytes > 0 else { continue }
            wastedBytes = wastedBytes.saturatingAdd(bytes)
            found.append((index, bytes))
        }
        found.sort { ($1.bytes, $0.node) < ($0.bytes, $1.node) }
        waste = found.prefix(ImageContentsLimits.listedWaste).map { entry in
            WastedPath(
                path: image.tree.path(of: entry.node), layers: image.tree.nodes[entry.node].versions.count,
                wastedBytes: entry.bytes)
        }
    }

    /// The fraction of stored bytes that is visible, from 0 to 1.
    public var efficiency: Double {
        totalBytes == 0 ? 1 : Double(totalBytes - wastedBytes) / Double(totalBytes)
    }

    /// Wasted bytes as a fraction of ``userBytes``; 1 if the upper layers waste more of the lowest one than they add.
    public var userWaste: Double { wastedBytes == 0 ? 0 : Double(wastedBytes) / Double(max(userBytes, wastedBytes)) }
}

/// The thresholds that an image must meet for a build to pass.
public struct ImageThresholds: Hashable, Sendable {
    /// A nil threshold is not checked. Both fractions range from 0 to 1.
    public var lowestEfficiency: Double?
    public var highestWastedBytes: Int64?
    public var highestUserWaste: Double?

    public init(lowestEfficiency: Double?, highestWastedBytes: Int64?, highestUserWaste: Double?) {
        self.lowestEfficiency = lowestEfficiency
        self.highestWastedBytes = highestWastedBytes
        self.highestUserWaste = highestUserWaste
    }

    public enum Rule: String, CaseIterable, Sendable {
        case lowestEfficiency, highestWastedBytes, highestUserWastedPercent
    }

    /// Whether the rule passes; nil if it is not checked.
    public func outcome(of rule: Rule, for figures: ImageEfficiency) -> Bool? {
        switch rule {
        case .lowestEfficiency: lowestEfficiency.map { figures.efficiency >= $0 }
        case .highestWastedBytes: highestWastedBytes.map { figures.wastedBytes <= $0 }
        case .highestUserWastedPercent: highestUserWaste.map { figures.userWaste <= $0 }
        }
    }
}
