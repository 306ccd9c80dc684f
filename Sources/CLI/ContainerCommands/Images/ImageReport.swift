import ImageContents
import SwarmClient

/// An image's figures as JSON, with the keys of `dive`.
struct ImageReport: Encodable {
    struct Layer: Encodable {
        var index: Int
        var id: String
        var digestId: String
        var sizeBytes: Int64
        var command: String
    }

    struct File: Encodable {
        var count: Int
        var sizeBytes: Int64
        var file: String
    }

    struct Image: Encodable {
        var id: String
        var sizeBytes: Int64
        var inefficientBytes: Int64
        var efficiencyScore: Double
        var userWastedPercent: Double
        var fileReference: [File]
    }

    var layer: [Layer]
    var image: Image

    init(_ contents: ImageContents, _ figures: ImageEfficiency) {
        layer = contents.layers.enumerated().map { index, layer in
            Layer(
                index: index, id: layer.digest.text, digestId: layer.digest.text, sizeBytes: layer.sizeBytes,
                command: layer.command.text)
        }
        image = Image(
            id: contents.id.text, sizeBytes: figures.totalBytes, inefficientBytes: figures.wastedBytes,
            efficiencyScore: figures.efficiency, userWastedPercent: figures.userWaste,
            fileReference: figures.waste.map { File(count: $0.layers, sizeBytes: $0.wastedBytes, file: $0.path.text) })
    }

    /// The plain-text report, for output that is not a terminal.
    static func lines(_ image: ImageContents, _ figures: ImageEfficiency) -> [String] {
        let rows = image.layers.map { [PrintableText(bytes: $0.sizeBytes).text, $0.command.text] }
        return TextTable(rows: [["SIZE", "LAYER"]] + rows).lines(width: nil) + [""] + figureLines(figures)
            + wasteLines(figures)
    }

    static func figureLines(_ figures: ImageEfficiency) -> [String] {
        [
            "efficiency: \(PrintableText(part: figures.efficiency))",
            "wastedBytes: \(figures.wastedBytes) bytes (\(PrintableText(bytes: figures.wastedBytes)))",
            "userWastedPercent: \(PrintableText(part: figures.userWaste))",
        ]
    }

    private static let wastedPaths = 20

    private static func wasteLines(_ figures: ImageEfficiency) -> [String] {
        guard !figures.waste.isEmpty else { return [] }
        let rows = figures.waste.prefix(wastedPaths).map {
            [PrintableText(bytes: $0.wastedBytes).text, "\($0.layers)", $0.path.text]
        }
        return [""] + TextTable(rows: [["WASTED", "LAYERS", "PATH"]] + rows).lines(width: nil)
    }
}
