import Dockerfile
import ImageStore
import LinuxSystem
import Primitives

/// Creates the image from the target stage.
extension Build {
    /// `SOURCE_DATE_EPOCH`, if the user wants a reproducible build.
    private func epoch() throws(Failure) -> Timestamp? {
        guard let text = plan.sourceDateEpoch else { return nil }
        guard let seconds = Int64(text), (0..<Int64.max / 1_000_000_000).contains(seconds) else {
            throw Failure(.invalidArgument, "SOURCE_DATE_EPOCH=\(text) is not a number of seconds since 1970")
        }
        return Timestamp(nanoseconds: seconds * 1_000_000_000)
    }

    func finish(_ result: StageResult) async throws -> BuiltImage {
        try Task.checkCancellation()
        try await fetch(result.layers)
        let step = progress.begin("exporting to image")
        let built: BuiltImage
        do {
            var image = result
            image.config.labels.merge(request.options.labels) { $1 }
            image.config.fillInTimes()
            if let epoch = try epoch() { image = try await rewritten(image, until: epoch) }
            let names = try request.options.names.map { try ImageReference(parsing: $0) }
            let images = builder.images
            let made: ImageSummary
            if let existing = try await images.existing(image.config, of: image.layers, names: names) {
                made = existing
            } else {
                made = try await images.addImage(image.config, of: image.layers, names: names)
            }
            progress.say("writing image \(made.id)", step)
            for name in names { progress.say("naming to \(name)", step) }
            progress.end(step, isCached: false)
            built = BuiltImage(
                id: made.id.description, names: names.map(\.familiar), warnings: progress.warnings)
        } catch {
            progress.end(step, error)
            throw error
        }
        for target in request.options.cacheTargets { try await export(result, to: target) }
        return built
    }

    /// Clamps the timestamps in this build's layers and in the image configuration to `epoch`.
    private func rewritten(_ result: StageResult, until epoch: Timestamp) async throws -> StageResult {
        var result = result
        var recipe = StepRecipe("times")
        recipe.add("until", "\(epoch.nanoseconds)")
        for index in result.layers.indices.dropFirst(result.inherited) {
            let layer = result.layers[index]
            let key = recipe.digest().key(onto: [layer])
            if let known = await find(key)?.layer {
                try await fetch([known])
                result.layers[index] = known
            } else {
                let made = try await builder.images.layer(layer, until: epoch)
                note(await builder.cache.add(made, for: key, "layer \(layer.diffID.short) until \(epoch.rfc3339)"))
                result.layers[index] = made
            }
        }
        result.config.limitTimes(to: epoch)
        return result
    }
}

extension ImageConfig {
    /// Gives each history entry without a layer the time of the previous layer, or of the first one, so that a fully
    /// cached build produces the same image.
    mutating func fillInTimes() {
        var latest = history.first { $0.created != nil }?.created ?? Clock.wallTime
        for index in history.indices {
            if let time = history[index].created { latest = time } else { history[index].created = latest }
        }
        created = latest
    }

    mutating func limitTimes(to time: Timestamp) {
        for index in history.indices { history[index].created = history[index].created.map { min($0, time) } }
        created = time
    }
}
