/// A range of a file that has data. Holes and reserved space, which both read as zeros, have no extent.
struct Extent: Equatable {
    /// The location of data on the disk, in a form that stays the same when an extent is split.
    struct Place: Equatable {
        /// The address of the allocation on Btrfs, which may be compressed; 0 on XFS.
        var base: UInt64
        /// The data's offset from `base`, less its offset in the file. Wraps around.
        var shift: UInt64
    }

    var range: Range<Int64>
    /// Nil if the location says nothing about the content.
    var place: Place?
}

extension [Extent] {
    /// The ranges in which two files of one file system may differ. All three lists ascend and have no overlaps.
    func differences(from other: [Extent]) -> [Range<Int64>] {
        var found: [Range<Int64>] = []
        var (mine, theirs) = (0, 0)
        var offset: Int64 = 0
        while mine < count || theirs < other.count {
            let (a, b) = (part(mine, at: offset), other.part(theirs, at: offset))
            let end = Swift.min(a.end, b.end)
            if a.hasData || b.hasData, a.place == nil || a.place != b.place {
                let start = found.last?.upperBound == offset ? found.removeLast().lowerBound : offset
                found.append(start..<end)
            }
            offset = end
            if a.hasData, a.end == end { mine += 1 }
            if b.hasData, b.end == end { theirs += 1 }
        }
        return found
    }

    /// The extent at `position` if it has begun at `offset`, or else the hole before it.
    private func part(_ position: Int, at offset: Int64) -> (end: Int64, hasData: Bool, place: Extent.Place?) {
        guard position < count else { return (.max, false, nil) }
        let extent = self[position]
        if offset < extent.range.lowerBound { return (extent.range.lowerBound, false, nil) }
        return (extent.range.upperBound, true, extent.place)
    }
}
