#if MUTANTS
    /// The switch for deliberate bugs, which only the build of `make simulate-mutants` has.
    public enum Mutants {
        fileprivate nonisolated(unsafe) static var chosen: [UInt8] = []
        /// Whether the program has come to a place of the chosen bug.
        public fileprivate(set) nonisolated(unsafe) static var wasReached = false

        /// Turns one bug on. The program must have only one thread.
        public static func choose(_ name: String) { chosen = Array(name.utf8) }
    }

    /// Whether the deliberate bug of this name is turned on.
    public func isMutant(_ name: StaticString) -> Bool {
        guard name.utf8CodeUnitCount == Mutants.chosen.count,
            name.withUTF8Buffer({ $0.elementsEqual(Mutants.chosen) })
        else { return false }
        Mutants.wasReached = true
        return true
    }
#else
    /// Marks a deliberate bug for `make simulate-mutants`. In all other builds, the optimizer removes the bug and its name.
    @inlinable @inline(__always)
    public func isMutant(_ name: StaticString) -> Bool { false }
#endif
