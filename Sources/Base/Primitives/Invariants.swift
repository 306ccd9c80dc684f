/// The switch for checks of invariants. Tests run against optimized code, from which the compiler removes `assert`.
public enum Invariants {
    /// Set this environment variable to `1` to keep the checks on in a program.
    public static let variable = "SWARM_CHECK_INVARIANTS"

    /// True until a program calls ``configure(_:)``, so that unit tests need no set-up.
    public nonisolated(unsafe) private(set) static var areChecked = true

    /// Turns the checks off unless the environment asks for them. A program calls this before it starts any thread.
    ///
    /// - Parameter value: the value of ``variable``.
    public static func configure(_ value: String?) { areChecked = value == "1" }
}

/// Ends the process if the checks of ``Invariants`` are on and the condition is false. Otherwise it evaluates nothing.
@inlinable
public func invariant(
    _ condition: @autoclosure () -> Bool, _ message: @autoclosure () -> String, file: StaticString = #fileID,
    line: UInt = #line
) {
    if Invariants.areChecked, !condition() { fatalError(message(), file: file, line: line) }
}
