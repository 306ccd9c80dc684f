import Foundation
import PackagePlugin

/// Compiles the dashboard's files, xterm.js and CodeMirror into the program, with `embed.py`. SwiftPM's own `embedInCode` takes
/// only files of the package, and writes array literals, which compile slowly.
@main struct EmbedPage: BuildToolPlugin {
    /// The folder of Debian's `node-xterm`.
    private let xterm = "/usr/share/nodejs/xterm"

    func createBuildCommands(context: PluginContext, target: any Target) throws -> [Command] {
        let script = context.package.directoryURL.appending(path: "Sources/Tools/EmbedPage/embed.py")
        let page = target.directoryURL.appending(path: "Page")
        let files = try FileManager.default.contentsOfDirectory(atPath: page.path).filter { !$0.hasPrefix(".") }
            .sorted().map { page.appending(path: $0) }
        // Both versions have this file, and each update of the package replaces it.
        let xtermScript = URL(filePath: xterm + "/lib/xterm.js")
        let codeMirror = URL(filePath: "/usr/share/javascript/codemirror/lib/codemirror.js")
        let output = context.pluginWorkDirectoryURL.appending(path: "EmbeddedFiles.swift")
        return [
            .buildCommand(
                displayName: "Embedding the dashboard's page", executable: URL(filePath: "/usr/bin/env"),
                arguments: ["python3", script.path, output.path, xterm] + files.map(\.path),
                inputFiles: [script, xtermScript, codeMirror] + files, outputFiles: [output])
        ]
    }
}
