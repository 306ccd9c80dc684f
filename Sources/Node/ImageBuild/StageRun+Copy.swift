import ContainerFiles
import Dockerfile
import ImageStore
import LinuxSystem
import Primitives

extension StageRun {
    /// The files selected by one source of a COPY.
    private struct Chosen {
        var files: FileSelection
        /// Whether archives among them are unpacked.
        var unpacks: Bool
    }

    /// COPY and ADD.
    ///
    /// - Parameter keys: the cache keys that are known without reading the files.
    func perform(
        _ copy: CopyStep, _ part: StageOutline.Part, _ keys: [ContentDigest], _ number: Int
    ) async throws -> Outcome {
        let chosen = try await chosen(copy, part, number)
        var keys = keys
        var content: ContentDigest?
        // Files from a context have been hashed already.
        if part.files == nil || part.recipe == nil {
            var recipe = StepRecipe(copying: copy)
            for part in chosen { recipe.add("content", try await builder.files.digest(of: part.files).hex) }
            let digest = recipe.digest()
            content = digest
            let key = digest.key(onto: layers)
            if let known = await build.find(key) {
                await builder.cache.link(keys, to: known.key)
                return Outcome(record: known, recipe: content)
            }
            keys.insert(key, at: 0)
        }
        let destination = CopyDestination(
            path: copy.destination, isFolder: copy.endsInFolder || chosen.count > 1, owner: copy.owner, mode: copy.mode)
        let layer = try await builder.images.addLayer(try await archive(of: chosen, at: destination, part.step))
        var outcome = try await keep(layer, for: keys, part.step)
        outcome.recipe = content
        return outcome
    }

    /// Creates the archive of the step's layer. Files are physically copied only if existing files may conflict with
    /// them.
    private func archive(
        of chosen: [Chosen], at destination: CopyDestination, _ step: Step
    ) async throws -> ArchivePieces {
        let tree = build.workspace.newTree(step.title, onto: try await build.folders(of: layers))
        for part in chosen {
            var unpacked: Set<String> = []
            if part.unpacks {
                for path in part.files.askedForFiles
                where try await builder.files.unpack(path, of: part.files, to: destination, in: tree) {
                    unpacked.insert(path)
                }
            }
            let files = unpacked.isEmpty ? part.files : part.files.without(unpacked)
            if files.isEmpty { continue }
            if chosen.count == 1, unpacked.isEmpty,
                let archive = try await builder.files.layer(of: files, at: destination, onto: tree)
            {
                return archive
            }
            try await builder.files.copy(files, to: destination, in: tree)
        }
        return try await builder.files.layer(of: tree, hasProcess: false)
    }

    // MARK: Sources

    private func chosen(_ copy: CopyStep, _ part: StageOutline.Part, _ number: Int) async throws -> [Chosen] {
        var chosen: [Chosen] = []
        if let files = part.files {
            chosen.append(Chosen(files: files, unpacks: copy.unpacksFiles))
        } else if let choices = try copy.choices(at: part.step.instruction.place) {
            let origin = try await build.open(try await build.files(of: build.source(copy.from)))
            chosen.append(
                Chosen(files: try await builder.files.select(choices, in: origin), unpacks: copy.unpacksFiles))
        }
        let excludes = try IgnoreRules(patterns: copy.excludes, at: part.step.instruction.place)
        for source in copy.sources {
            if case .path = source { continue }
            chosen.append(try await fetch(source, copy, excludes, number))
        }
        return chosen
    }

    /// Obtains a source that is not in a context: a heredoc, a URL or a Git repository.
    private func fetch(
        _ source: CopyStep.Source, _ copy: CopyStep, _ excludes: IgnoreRules, _ number: Int
    ) async throws -> Chosen {
        let place = build.workspace.newPlace()
        let remote = build.remoteFiles
        var path = "/"
        switch source {
        case .path: break
        case .text(let name, let content):
            try ImageBuilder.attempt("write \(name)") { () throws(Errno) in
                try File.createFolders(place, mode: 0o755)
                try File.replace(
                    "\(place)/\(UnixPath.name(of: name))", with: Array(content.utf8), mode: 0o644, isDurable: false)
            }
            path += UnixPath.name(of: name)
        case .url(let address):
            build.progress.say("downloading \(address)", number)
            path += try await remote.download(
                address, to: place, checksum: copy.checksum, mayBeUnnamed: !copy.endsInFolder)
        case .git(let address):
            build.progress.say("fetching \(address)", number)
            guard let git = GitAddress(address) else { break }
            let commit = try await remote.checkOut(
                git, to: place, keepsGitFolder: git.keepsGitFolder ?? copy.keepsGitFolder
            ).commit
            if let wanted = copy.checksum, !commit.hasPrefix(wanted) {
                throw Failure(.invalidArgument, "\(address) is at the commit \(commit), not at \(wanted)")
            }
            path = UnixPath.joined("/", git.folder)
        }
        let tree = try await builder.files.open(folder: place)
        let files = try await builder.files.select([FileChoice(literal: path, excludes: excludes)], in: tree)
        var unpacks = false
        if case .url = source { unpacks = copy.unpacksDownloads }
        return Chosen(files: files, unpacks: unpacks)
    }
}
