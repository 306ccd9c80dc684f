import ClusterModel
import Compose
import Crypto
import DockerSchema
import Dockerfile
import Primitives
import StackClient
import SwarmClient

/// Decides which images of a commit are built. Pure.
///
/// A service's label has a digest of all that its build reads from the commit, and of the resulting image. It is the
/// same on every manager, which the builder's cache is not.
enum CommitBuilds {
    static let label = ServiceSpec.buildLabel

    /// The files of one build context.
    struct Context {
        var entries: [CommitTree.Entry]
        var rules = IgnoreRules()
    }

    static func digest(of bytes: [UInt8]) -> String {
        Hexadecimal.text(of: SHA256.hash(data: bytes))
    }

    /// The value of ``label``. It covers the image, because `service update --image` keeps the label.
    static func stamp(inputs: String, image: String) -> String {
        String(digest(of: Array("\(inputs) \(image)".utf8)).prefix(32))
    }

    /// - Parameter contexts: by name; the main one has the empty name.
    static func digest(of build: BuildDefinition, dockerfile: String, contexts: [String: Context]) -> String {
        var bytes: [UInt8] = []
        func add(_ texts: [String]) {
            bytes += "\(texts.count)\0".utf8
            for text in texts { bytes += "\(text.utf8.count):\(text)".utf8 }
        }
        add([dockerfile, build.target, build.network])
        add(build.platforms)
        add(build.hosts)
        // As in the builder's cache, the values of secrets do not count.
        add(build.secrets.keys.sorted())
        for pairs in [build.arguments, build.labels, build.contexts.filter { contexts[$0.key] == nil }] {
            add(pairs.sorted { $0.key < $1.key }.flatMap { [$0.key, $0.value] })
        }
        for (name, context) in contexts.sorted(by: { $0.key < $1.key }) {
            add([name])
            // A folder's object also changes with its ignored files.
            for entry in context.entries where context.rules.isEmpty || !context.rules.excludes(entry.path) {
                add([entry.path, entry.mode, entry.isFolder ? "" : entry.object])
            }
        }
        return String(digest(of: bytes).prefix(32))
    }

    /// Replaces each context `service:NAME` by what decides that service's image, for a digest.
    ///
    /// - Parameter digests: of the earlier builds, by image name.
    /// - Returns: nil if such a service is built each time.
    static func withInputsOfServices(_ build: BuildDefinition, in plan: StackPlan, digests: [String: String])
        -> BuildDefinition?
    {
        var result = build
        for (name, key) in build.serviceContexts {
            guard let base = plan.services.first(where: { $0.key == key }) else { return nil }
            let image = base.spec.task.container.image
            guard let inputs = base.build == nil ? image : digests[image] else { return nil }
            result.contexts[name] = Docker.BuildPreface.imageScheme + inputs
        }
        return result
    }

    /// Gives each built image a name of the stack, so that a commit cannot replace the images of other stacks, nor a
    /// preview those of production. Services with the same `image` share it, unless their builds differ. A service that
    /// only names it gets the first build.
    static func nameImages(in plan: inout StackPlan) {
        typealias Built = (name: String, build: BuildDefinition, service: String)
        /// The different builds of each name in the files.
        var built: [String: [Built]] = [:]
        func image(_ text: String, for build: BuildDefinition?) -> Built? {
            built[TaggedImage(text).name]?.first { build?.makesSameImage(as: $0.build) ?? true }
        }
        for service in plan.services {
            let written = service.spec.task.container.image
            guard var build = service.build, image(written, for: build) == nil else { continue }
            if !build.tags.isEmpty || !build.cacheTargets.isEmpty {
                plan.warnings.append(
                    ComposeWarning(
                        "build.tags and build.cache_to are ignored: a commit's images stay in the cluster",
                        at: build.place))
            }
            (build.tags, build.cacheTargets, build.isDue) = ([], [], true)
            built[TaggedImage(written).name, default: []].append(
                ("\(plan.name)/\(service.key):latest".lowercased(), build, service.key))
        }
        for index in plan.services.indices {
            var service = plan.services[index]
            let (written, key, build) = (
                TaggedImage(service.spec.task.container.image).name, service.key, service.build
            )
            func choose(_ text: String) -> Built? {
                let name = TaggedImage(text).name
                let own = name == written ? build : nil
                guard let chosen = image(text, for: own) else { return nil }
                if own == nil, built[name, default: []].count > 1 {
                    plan.warnings.append(
                        ComposeWarning(
                            "\(text) has different builds, and service \(key) gets that of \(chosen.service): "
                                + "give each build its own image name", at: chosen.build.place))
                }
                return chosen
            }
            if let own = service.preDeploy?.image.flatMap(choose) { service.preDeploy?.image = own.name }
            for (number, step) in service.spec.task.container.startSteps.enumerated() {
                if let own = choose(step.image) { service.spec.task.container.startSteps[number].image = own.name }
            }
            if let own = choose(service.spec.task.container.image) {
                (service.spec.task.container.image, service.build) = (own.name, own.build)
                service.spec.labels[StackLabels.image] = own.name
            }
            plan.services[index] = service
        }
    }

    /// Labels the services that have a build with their inputs. One whose deployed image came from the same inputs keeps
    /// that image, and loses its build.
    ///
    /// - Parameter digests: by image name. An image without one is always built.
    static func reuseImages(in plan: inout StackPlan, digests: [String: String], deployed: [Docker.ServiceSpec]) {
        for index in plan.services.indices where plan.services[index].build != nil {
            var spec = plan.services[index].spec
            let name = spec.task.container.image
            spec.labels[label] = digests[name]
            let same = deployed.filter { other in
                guard let inputs = digests[name], let image = other.TaskTemplate?.ContainerSpec?.Image else {
                    return false
                }
                return image.hasPrefix(name + "@") && other.Labels?[label] == stamp(inputs: inputs, image: image)
            }
            let task = (same.first { $0.Name == spec.name } ?? same.first)?.TaskTemplate
            if let image = task?.ContainerSpec?.Image {
                spec.task.container.image = image
                if spec.task.placement.platforms.isEmpty {
                    spec.task.placement.platforms = (task?.Placement?.Platforms ?? []).map {
                        Platform(architecture: $0.Architecture ?? "", os: $0.OS ?? "")
                    }
                }
                plan.services[index].build = nil
            }
            plan.services[index].spec = spec
        }
    }

    /// Removes the builds, which have run, and completes the labels. An `x-pre-deploy` with a built image gets its digest
    /// too, because the name alone may mean the image of a commit that failed.
    static func finish(_ plan: inout StackPlan) {
        let built = plan.services.map(\.spec.task.container.image).filter { $0.hasPrefix(plan.name.lowercased() + "/") }
        for index in plan.services.indices {
            plan.services[index].build = nil
            let spec = plan.services[index].spec
            plan.services[index].spec.labels[label] = spec.labels[label].map {
                stamp(inputs: $0, image: spec.task.container.image)
            }
            guard let hook = plan.services[index].preDeploy?.image else { continue }
            plan.services[index].preDeploy?.image = built.first { $0.hasPrefix(hook + "@") } ?? hook
        }
    }
}
