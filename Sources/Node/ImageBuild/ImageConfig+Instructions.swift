import Dockerfile
public import ImageStore
public import Primitives

extension ImageConfig {
    /// Applies Dockerfile instructions, as for `docker commit --change`. Variables are expanded from the image's
    /// environment.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the instruction. The configuration is then unchanged.
    public mutating func apply(instructions lines: [String]) throws(Failure) {
        guard !lines.isEmpty else { return }
        do throws(DockerfileError) {
            self = try changed(by: lines)
        } catch {
            // Line 1 is the synthetic `FROM scratch`.
            let index = error.place.line - 2
            let line = lines.indices.contains(index) ? lines[index] : lines.joined(separator: "; ")
            throw Failure(.invalidArgument, "change \"\(line)\": \(error.message)")
        }
    }

    private func changed(by lines: [String]) throws(DockerfileError) -> ImageConfig {
        let text = (["FROM scratch"] + lines).joined(separator: "\n")
        let file = try ParsedDockerfile(text, checks: "skip=all")
        let options = BuildOptions()
        var scope = StageScope(
            try BuildPlan(file, options, platform: ImageBuilder.platform), options, environment: environment,
            workingDirectory: workingDirectory, user: user, shell: shell)
        var config = self
        for instruction in file.instructions.dropFirst() {
            guard instruction.needsNoBuild else {
                throw DockerfileError(
                    "it is not one of CMD, ENTRYPOINT, ENV, EXPOSE, HEALTHCHECK, LABEL, ONBUILD, STOPSIGNAL, USER, VOLUME, WORKDIR",
                    at: instruction.place)
            }
            for change in try scope.step(for: instruction).changes { try config.apply(change, at: instruction.place) }
        }
        return config
    }
}

extension Instruction {
    /// Whether Docker allows the instruction outside a build.
    fileprivate var needsNoBuild: Bool {
        switch action {
        case .command, .entrypoint, .environment, .expose, .healthcheck, .labels, .onBuild, .stopSignal, .user,
            .volumes,
            .workingDirectory:
            true
        case .from, .arguments, .run, .copy, .shell, .maintainer: false
        }
    }
}
