extension RangeReplaceableCollection {
    /// Removes and returns the leading elements that fit into one link frame (`ManagerLimits.frameBytes`); at least one
    /// unless the collection is empty.
    mutating func takeFrame(_ bytes: (Element) -> Int) -> [Element] {
        var total = 0
        let end = indices.first { index in
            total += bytes(self[index])
            return total > ManagerLimits.frameBytes && index != startIndex
        }
        let taken = Array(self[..<(end ?? endIndex)])
        removeFirst(taken.count)
        return taken
    }
}
