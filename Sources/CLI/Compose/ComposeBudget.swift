import Glibc

/// The values, bytes and processor time that the files of one stack may expand to, all together.
///
/// Everything that multiplies its input spends from it before or while it does so: aliases, merge keys, `extends`,
/// `include`, variables, env files, port ranges, and files that are named more than once.
struct ComposeBudget {
    private(set) var bytesLeft = ComposeLimits.expandedBytes
    private var valuesLeft = ComposeLimits.expandedValues
    /// In processor time of the thread; nil before ``startClock(seconds:)``.
    private var deadline: Duration?
    private var knownFiles: Set<String> = []
    /// The first refusal. It is final, even where a reader turns other errors into warnings.
    private var refusal: ComposeError?

    static let valuesFault =
        "the stack expands to more than the limit of \(ComposeLimits.expandedValues) values" + ways
    static let bytesFault = "the stack expands to more than the limit of \(ComposeLimits.expandedBytes) bytes" + ways
    private static let ways = ", with aliases, extends, variables, env files and port ranges written out"

    /// Limits the time from now on. Processor time does not depend on the machine's load, nor on slow pipes.
    mutating func startClock(seconds: Int = ComposeLimits.processorSeconds) {
        deadline = Self.processorTime + .seconds(seconds)
    }

    private static var processorTime: Duration {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
    }

    /// - Throws: the earlier refusal, if there is one.
    func check() throws(ComposeError) {
        if let refusal { throw refusal }
    }

    mutating func refuse(_ error: ComposeError) -> ComposeError {
        refusal = refusal ?? error
        return refusal ?? error
    }

    mutating func spend(values: Int = 0, bytes: Int = 0, at place: Place) throws(ComposeError) {
        try check()
        let interval = valuesLeft / ComposeLimits.clockIntervalValues
        valuesLeft -= values
        bytesLeft -= bytes
        if bytesLeft < 0 { throw refuse(ComposeError(Self.bytesFault, at: place)) }
        if valuesLeft < 0 { throw refuse(ComposeError(Self.valuesFault, at: place)) }
        if valuesLeft / ComposeLimits.clockIntervalValues != interval { try checkTime(at: place) }
    }

    mutating func checkTime(at place: Place) throws(ComposeError) {
        try check()
        guard let deadline, Self.processorTime >= deadline else { return }
        throw refuse(
            ComposeError(
                "reading the stack takes more than the limit of \(ComposeLimits.processorSeconds) s of processor time",
                at: place))
    }
}

extension ComposeBudget {
    /// Spends the work of parsing a text character by character.
    mutating func spend(scanning text: String, at place: Place) throws(ComposeError) {
        try spend(values: text.utf8.count / ComposeLimits.scannedBytesPerValue, at: place)
    }

    /// Spends the work of reading an env file, which many services may share and which is often mostly comments.
    mutating func spend(envFile text: String, at place: Place) throws(ComposeError) {
        try spend(values: text.utf8.count / ComposeLimits.envFileBytesPerValue, at: place)
    }

    /// Spends a file's size, unless this is its first use.
    mutating func spend(using file: (name: String, bytes: [UInt8]), at place: Place) throws(ComposeError) {
        try spend(values: 1, bytes: knownFiles.insert(file.name).inserted ? 0 : file.bytes.count, at: place)
    }

    /// Replaces the variables of a text, and spends the result.
    ///
    /// - Parameter subject: the start of an error message.
    mutating func interpolate(
        _ text: String, _ variables: [String: String], subject: String, at place: Place
    ) throws(ComposeError) -> Interpolation.Outcome {
        let outcome: Interpolation.Outcome
        do {
            outcome = try Interpolation(variables: variables, limitBytes: bytesLeft).apply(to: text)
        } catch {
            if error == .tooLong { throw refuse(ComposeError(Self.bytesFault, at: place)) }
            throw ComposeError("\(subject) \(error.message)", at: place, lacksVariable: error.lacksVariable)
        }
        // Each unset variable becomes a warning that repeats the subject.
        try spend(
            values: outcome.unset.count * Self.weight(ofPath: subject), bytes: outcome.text.utf8.count, at: place)
        return outcome
    }

    /// The cost of a value. The readers keep each value's path for their messages.
    static func weight(ofPath path: String) -> Int { 1 + path.utf8.count / ComposeLimits.pathBytesPerValue }

    /// Spends what an entry of a map expands to besides its written value.
    mutating func spend(on entry: Element.Entry, _ variables: [String: String]) throws(ComposeError) {
        // A name without a value may take that of a variable.
        let taken = entry.value.isNull ? variables[entry.key]?.utf8.count ?? 0 : 0
        try spend(bytes: entry.key.utf8.count + taken, at: entry.keyPlace)
        guard entry.key == "ports", case .list(let items) = entry.value.content else { return }
        for item in items {
            let count = (try? PortNotation.ports(Field(root: item)).count) ?? 0
            try spend(values: count * ComposeLimits.valuesPerPort, at: item.place)
        }
    }

    /// Spends another copy of an element.
    mutating func spend(
        copying element: Element, _ variables: [String: String], pathBytes: Int = 0, at place: Place
    ) throws(ComposeError) {
        let weight = 1 + pathBytes / ComposeLimits.pathBytesPerValue
        try spend(values: weight, at: place)
        switch element.content {
        case .null: break
        case .scalar(let scalar):
            let bytes = scalar.text.utf8.count + (variables[scalar.text]?.utf8.count ?? 0)
            try spend(values: scalar.unset.count * weight, bytes: bytes, at: place)
        case .list(let items):
            for item in items { try spend(copying: item, variables, pathBytes: pathBytes, at: place) }
        case .map(let entries):
            for entry in entries {
                try spend(on: entry, variables)
                try spend(copying: entry.value, variables, pathBytes: pathBytes + entry.key.utf8.count, at: place)
            }
        }
    }
}
