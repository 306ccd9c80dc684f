import ClusterModel
import Primitives

/// A set of task ids in sorted pages. It needs less than half the memory of a hash tree, and a change after a copy
/// duplicates only one page and the list of pages. A snapshot is ordered by id, so loading it only appends.
struct SortedTaskIDs: Sendable {
    static let idsPerPage = 126

    private struct Page {
        /// No id of the page is above it, and all ids of later pages are. Searches read it instead of the page.
        var limit: TaskID
        /// Sorted, and never empty.
        var ids: [TaskID]
    }

    private var pages: [Page] = []
    private(set) var count = 0

    var isEmpty: Bool { pages.isEmpty }

    var sorted: [TaskID] {
        if pages.count == 1 { return pages[0].ids }
        var all: [TaskID] = []
        all.reserveCapacity(count)
        for page in pages { all += page.ids }
        return all
    }

    func contains(_ id: TaskID) -> Bool { place(of: id)?.isPresent == true }

    mutating func insert(_ id: TaskID) {
        guard let (page, offset, isPresent) = place(of: id) else { return append(id) }
        if isPresent { return }
        count += 1
        pages[page].ids.insert(id, at: offset)
        guard pages[page].ids.count > SortedTaskIDs.idsPerPage else { return }
        let (whole, half) = (pages[page], SortedTaskIDs.idsPerPage / 2)
        pages[page] = Page(limit: whole.ids[half - 1], ids: Array(whole.ids[..<half]))
        pages.insert(Page(limit: whole.limit, ids: Array(whole.ids[half...])), at: page + 1)
    }

    mutating func remove(_ id: TaskID) {
        guard let (page, offset, isPresent) = place(of: id), isPresent else { return }
        count -= 1
        pages[page].ids.remove(at: offset)
        if pages[page].ids.isEmpty { pages.remove(at: page) }
    }

    private mutating func append(_ id: TaskID) {
        count += 1
        guard let last = pages.indices.last, pages[last].ids.count < SortedTaskIDs.idsPerPage else {
            return pages.append(Page(limit: id, ids: [id]))
        }
        pages[last].limit = id
        pages[last].ids.append(id)
    }

    /// Where the id is or belongs; nil if it is above the last page's limit.
    private func place(of id: TaskID) -> (page: Int, offset: Int, isPresent: Bool)? {
        guard let last = pages.last?.limit, id <= last else { return nil }
        let page = pages.firstPosition { $0.limit >= id }
        let offset = pages[page].ids.firstPosition { $0 >= id }
        return (page, offset, offset < pages[page].ids.count && pages[page].ids[offset] == id)
    }
}

extension Array {
    /// Binary search for the first element that meets a condition which all later ones meet too; `count` if none does.
    fileprivate func firstPosition(where isMet: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isMet(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
