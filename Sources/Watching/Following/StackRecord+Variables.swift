public import ClusterModel
public import ClusterState
public import Primitives
public import SourceSchema

extension StackRecord {
    public func variableList(in tables: ClusterTables) -> StackVariableList {
        let given =
            source?.repository?.variables
            ?? tables.stack(named: source?.previewOf ?? "")?.source?.repository?.previewVariables
        let names = variables.keys.sorted()
        return StackVariableList(Names: names, Overridden: names.filter { given?[$0] != nil })
    }

    /// Changes the stored variables, and asks for the stack's commit to be deployed again.
    ///
    /// - Returns: nil if no value has changed.
    public mutating func apply(
        _ change: StackVariableChange, byAdministrator: Bool, in tables: ClusterTables, now: Timestamp
    ) throws(Failure)
        -> StackVariableList.Step?
    {
        let next = try changedVariables(change)
        let (former, marked) = (variables, Set(deployerVariables))
        deployerVariables = next.keys.sorted().filter { key in
            if byAdministrator { return marked.contains(key) && change.Values?[key] == nil }
            return marked.contains(key) || next[key] != former[key]
        }
        guard next != variables else { return nil }
        variables = next
        guard var git = source else { return .deploy }
        defer { source = git }
        git.noteRemoval(ofVariables: change.Remove ?? [])
        guard git.isFollowed else {
            git.deployRequests &+= 1
            return .push
        }
        if tables.cluster?.isDrill == true { return .deploy }
        // Cleaning up after `stack rm` must not bring the stack back.
        if git.deployed != nil, git.attempt == nil, tables.services(ofStack: name).isEmpty { return .sync }
        git.requestPoll(deploys: true, now: now)
        return git.pause == nil ? .wait : .resume
    }

    private func changedVariables(_ change: StackVariableChange) throws(Failure) -> [String: String] {
        func refusal(_ reason: String) -> Failure { Failure(.invalidArgument, "no variable was changed: \(reason)") }
        let (values, removed) = (change.Values ?? [:], change.Remove ?? [])
        // The message leaves the name out, because it may be a part of a value.
        guard (Array(values.keys) + removed).allSatisfy(StackRecord.isVariableName) else {
            throw refusal("a name consists of letters, digits, _, . and -, and begins with a letter or _")
        }
        var next = variables
        for key in removed {
            guard variables[key] != nil else {
                throw Failure(
                    .notFound,
                    "no variable was changed: stack \(name) has no \(key): \(Remedy.listVariables(name)) lists them")
            }
            next[key] = nil
        }
        for (key, value) in values.sorted(by: { $0.key < $1.key }) {
            if StackVariableChange.reservedNames.contains(key) {
                throw refusal("\(key) is read before the stack is known: set it in .env")
            }
            if value.utf8.contains(0) { throw refusal("the value of \(key) has a zero byte: encode it, as in base64") }
            next[key] = value
        }
        let bytes: Int = next.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
        guard bytes <= FollowLimits.variableBytes, next.count <= FollowLimits.variables else {
            throw refusal(
                "a stack has at most \(FollowLimits.variables) variables, with \(FollowLimits.variableBytes) bytes in all: "
                    + "keep large values with \(Remedy.createSecret)")
        }
        return next
    }

    private static func isVariableName(_ name: String) -> Bool {
        guard let first = name.first, first.isLetter || first == "_" else { return false }
        return name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_.-".contains($0)) }
    }
}
