import Access
import ClusterModel
import Compose
import DockerSchema

/// The decrypted and stored values in a stack without kept files. The editor's text has a variable in place of each, so that the
/// browser never gets them, and an edit keeps them. Pure.
struct KeptValues {
    /// The stack's objects, with the variables in the specs of its services.
    private(set) var objects: StackObjects
    private(set) var procedures: [ServiceProcedure]
    /// The values by the names of their variables.
    private(set) var variables: [String: String] = [:]
    /// The settings with decrypted values for which there is no variable.
    private(set) var shown: [String] = []
    /// The stack's stored variables.
    var stored = StoredVariables()
    /// The stored variables that the text names.
    private var storedNames: Set<String> = []

    private static let replaced = ["environment", "command", "entrypoint", "healthcheck"]

    init(of stack: String, _ objects: StackObjects, procedures: [ServiceProcedure]) {
        (self.objects, self.procedures) = (objects, procedures)
        var services: [Docker.Service] = objects.services
        let named = objects.services.enumerated().map { (index: $0, name: $1.Spec.Name ?? "") }
        for (index, name) in named.sorted(by: { $0.name < $1.name }) where !objects.services[index].isPreDeploy {
            let spec = objects.services[index].Spec
            guard spec.Labels?[StackLabels.namespace] == stack, var container = spec.TaskTemplate?.ContainerSpec
            else { continue }
            replace(in: &container, labels: spec.Labels ?? [:], of: String(name.trimmingPrefix("\(stack)_")))
            services[index].Spec.TaskTemplate?.ContainerSpec = container
            let list = spec.Labels?[StackLabels.encrypted] ?? ""
            let others = list.split(separator: ",").filter { !Self.replaced.contains(String($0.prefix { $0 != "." })) }
            shown += others.map { "\($0) of \(name)" }
        }
        self.objects.services = services
        // The cluster does not know which of a hook's values were decrypted.
        let hasEncrypted = objects.services(of: stack).contains { $0.Spec.Labels?[StackLabels.encrypted] != nil }
        for (index, procedure) in procedures.enumerated() {
            guard var hook = procedure.hook else { continue }
            let stem = "\(procedure.service.trimmingPrefix("\(stack)_"))_hook"
            hook.environment = environment(hook.environment, stem) { _ in true }
            if hasEncrypted {
                hook.entrypoint = words(hook.entrypoint, "\(stem)_entrypoint") ?? []
                hook.command = words(hook.command, "\(stem)_command") ?? []
            }
            self.procedures[index].hook = hook
        }
    }

    private mutating func environment(
        _ lines: [String], _ stem: String, templates: [String: VariableTemplate] = [:],
        where isKept: (Substring) -> Bool
    ) -> [String] {
        lines.map { line in
            let name = line.prefix { $0 != "=" }
            let value = String(line.dropFirst(name.count + 1))
            if let template = templates[String(name)] {
                let text = template.text { key in
                    storedNames.insert(key)
                    return "${\(key)?}"
                }
                // A name with a dot cannot be interpolated.
                return text == "${\(name)?}" && name.contains { ".-".contains($0) } ? String(name) : "\(name)=\(text)"
            }
            return isKept(name) && !value.isEmpty ? "\(name)=" + variable("\(stem)_\(name)", for: value) : line
        }
    }

    private mutating func replace(
        in container: inout Docker.ContainerSpec, labels: [String: String], of service: String
    ) {
        let (listed, templates) = (DecryptedSettings(labels), VariableTemplate.all(in: labels))
        if let lines = container.Env {
            container.Env = environment(lines, service, templates: templates) { listed.contains("environment.\($0)") }
        }
        if listed.contains("entrypoint") { container.Command = words(container.Command, "\(service)_entrypoint") }
        if listed.contains("command") { container.Args = words(container.Args, "\(service)_command") }
        if listed.contains("healthcheck.test"), let test = container.Healthcheck?.Test {
            // The first word is CMD or CMD-SHELL.
            container.Healthcheck?.Test = test.prefix(1) + (words(Array(test.dropFirst()), "\(service)_test") ?? [])
        }
    }

    /// The cluster knows that a list has a decrypted value, but not in which of its words.
    private mutating func words(_ words: [String]?, _ stem: String) -> [String]? {
        words?.enumerated().map { $1.isEmpty ? $1 : variable("\(stem)_\($0 + 1)", for: $1) }
    }

    /// The variable is a required one, so that `stack deploy` refuses a copy of the text instead of emptying a password.
    private mutating func variable(_ stem: String, for value: String) -> String {
        var name = "ENCRYPTED_" + String(stem.map { $0.isASCII && ($0.isLetter || $0.isNumber) ? $0 : "_" })
        while variables[name] != nil { name += "_" }
        variables[name] = value
        return "${\(name):?}"
    }

    /// Takes back the escaping of the variables in a text that was written from the above, and explains them.
    func complete(_ text: inout StackText) {
        for name in variables.keys { text.compose.replace("$${\(name):?}", with: "${\(name):?}") }
        for name in storedNames { text.compose.replace("$${\(name)?}", with: "${\(name)?}") }
        if !stored.values.isEmpty {
            text.notes.append(
                "Each ${NAME?} gets the present value of that stored variable. Settings other than environment have the "
                    + "values of the last deployment, unless you write ${NAME} there again.")
        }
        if !variables.isEmpty {
            text.notes.append(
                "Each ${ENCRYPTED_…} stands for a value that may come from an encrypted file or a stored variable. Leave it as it is to keep that value."
            )
        }
        if !shown.isEmpty { text.notes.append("The text shows decrypted values in: \(shown.joined(separator: ", ")).") }
    }
}
