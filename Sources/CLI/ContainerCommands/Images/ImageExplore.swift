import ArgumentParser
import AsyncHTTPClient
import CommandSupport
import DockerSchema
import Glibc
import ImageContents
import NIOCore
import Operations
import Primitives
import SwarmClient

struct ImageExplore: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "explore", abstract: "Explore an image's layers and files",
        discussion: """
            Wasted space is the size of files that a later layer replaces or removes. Efficiency is the share of stored data that \
            is visible in the end. With --ci or a threshold, the command prints these figures and exits with 2 if a threshold is \
            exceeded. The value 'disabled' turns a threshold off.

            EXAMPLES
              swarmctl image explore web:1
              swarmctl image explore ./web.tar.gz
              swarmctl image explore --ci --highest-wasted-bytes 20MB web:1
              swarmctl image explore --json web:1 | jq .image.efficiencyScore
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(
        help:
            "Image, or an archive of `image save`: a path that begins with / or . or ends with .tar, .tar.gz or .tgz"
    )
    var image: String
    @Option(help: "Name of the image, if the archive contains several") var name: String?
    @Option(help: "Platform of the image, if there are several: OS/ARCHITECTURE") var platform: String?
    @Flag(help: "Check the thresholds and print the result") var ci = false
    @Option(help: "Minimum efficiency, 0 to 1 (default: 0.9)") var lowestEfficiency: Threshold?
    @Option(help: "Maximum of wasted space, such as 20MB (default: disabled)") var highestWastedBytes: Threshold?
    @Option(help: "Maximum share of wasted space in all layers but the lowest, 0 to 1 (default: 0.1)")
    var highestUserWastedPercent: Threshold?
    @Flag(help: "Print all figures in JSON") var json = false

    func run(_ engine: EngineClient) async throws {
        let image = try await contents(engine)
        let figures = ImageEfficiency(image)
        let checks = ci || [lowestEfficiency, highestWastedBytes, highestUserWastedPercent].contains { $0 != nil }
        if json { Console.line(try DockerJSON.text(ImageReport(image, figures), pretty: true)) }
        if checks { return try check(figures) }
        if json { return }
        guard Console.isTerminal, LocalTerminal.isInput else {
            for line in ImageReport.lines(image, figures) { Console.line(line) }
            return
        }
        try await ExplorerScreen.show(image)
    }

    func validate() throws {
        for (name, threshold) in [
            ("--lowest-efficiency", lowestEfficiency), ("--highest-user-wasted-percent", highestUserWastedPercent),
        ] {
            guard case .some(.value(let text)) = threshold else { continue }
            guard let part = Double(text), (0...1).contains(part) else {
                throw ValidationError("\(name) \(text) is not between 0 and 1: use 0.9 for 90 %")
            }
        }
        if case .some(.value(let text)) = highestWastedBytes, Int64(bytesNotation: text) == nil {
            throw ValidationError("--highest-wasted-bytes \(text) is not a size like 20MB")
        }
    }

    private func check(_ figures: ImageEfficiency) throws {
        func part(_ threshold: Threshold?, _ usual: Double) -> Double? {
            switch threshold {
            case nil: usual
            case .disabled: nil
            case .value(let text): Double(text)
            }
        }
        var bytes: Int64?
        if case .some(.value(let text)) = highestWastedBytes { bytes = Int64(bytesNotation: text) }
        let thresholds = ImageThresholds(
            lowestEfficiency: part(lowestEfficiency, 0.9), highestWastedBytes: bytes,
            highestUserWaste: part(highestUserWastedPercent, 0.1))
        // With `--json`, these human-readable lines go to standard error.
        let print = json ? Console.error : Console.line
        for line in ImageReport.figureLines(figures) { print(line) }
        var failed = 0
        for rule in ImageThresholds.Rule.allCases {
            let outcome = thresholds.outcome(of: rule, for: figures)
            print((outcome.map { $0 ? "PASS" : "FAIL" } ?? "SKIP") + ": " + rule.rawValue)
            if outcome == false { failed += 1 }
        }
        guard failed == 0 else {
            throw CommandFailure(
                "\(image) exceeds \(failed == 1 ? "1 threshold" : "\(failed) thresholds"): `swarmctl image explore \(image)` shows the files",
                status: .notReached)
        }
    }

    private var isArchive: Bool {
        image.hasPrefix("/") || image.hasPrefix(".") || [".tar", ".tar.gz", ".tgz"].contains { image.hasSuffix($0) }
    }

    private func contents(_ engine: EngineClient) async throws -> ImageContents {
        if isArchive { return try ArchivedImage(path: image).contents(of: name, platform: platform) }
        let query = platform.map { [("platform", $0)] } ?? []
        var (contents, rest) = (ImageContents(), [UInt8]())
        do {
            for try await piece in try await engine.stream("GET", ["images", image, "files"], query) {
                rest += piece.readableBytesView
                guard let end = rest.lastIndex(of: UInt8(ascii: "\n")) else { continue }
                for line in String(decoding: rest[..<end], as: UTF8.self).split(separator: "\n") {
                    try contents.add(try ContentLine(parsing: line))
                }
                rest.removeSubrange(...end)
            }
        } catch let failure as Failure { throw CommandFailure("\(image): \(failure.message)") }
        guard contents.isComplete else { throw CommandFailure("\(image): the connection to the daemon was lost") }
        return contents
    }
}

/// A threshold value, or `disabled`.
enum Threshold: Hashable, ExpressibleByArgument {
    case value(String)
    case disabled

    init(argument: String) { self = argument == "disabled" ? .disabled : .value(argument) }
}
