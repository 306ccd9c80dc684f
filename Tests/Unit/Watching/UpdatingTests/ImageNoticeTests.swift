import Access
import ClusterModel
import ClusterState
import Primitives
import SourceSchema
import Testing

@testable import Updating

@Suite struct ImageNoticeTests {
    private var world: UpdateWorld
    private var outages: [ImageNotice] { world.notices.filter { $0.summary.hasSuffix("have stopped working") } }

    init() throws { world = try UpdateWorld() }

    private mutating func pass(minutes: Int, each step: Int = 1) throws {
        for _ in 0..<minutes / step {
            world.jump(.seconds(step * 60 - 2))
            try world.pass(seconds: 2)
        }
    }

    @Test mutating func `A refusal is announced once through new leaders, and again after updates have worked`() throws
    {
        try world.add("web")
        try world.add("api", image: "api:1")
        try world.change { try $0.imageUpdates.setCheck("hourly") }
        for count in 1...2 {
            world.outage = .refused("the token of ann has expired")
            for _ in 0..<3 {
                try pass(minutes: 60, each: 20)
                world.elect()
            }
            #expect(world.notices.count == count && outages.count == count)
            world.outage = nil
            try pass(minutes: 2)
        }
        let notice = try #require(outages.first)
        #expect(notice.kind == .failed && notice.summary.contains("shop_api, shop_web"))
        #expect(notice.lines.contains { $0.contains("refuses") } && !notice.lines.contains { $0.contains("ann") })
    }

    @Test mutating func `An unavailable registry is announced only when the schedule gives up`() throws {
        try world.add("web")
        world.outage = .unavailable("down", retryAfter: nil)
        try pass(minutes: 170, each: 10)
        #expect(world.notices.isEmpty)
        try pass(minutes: 400, each: 10)
        #expect(outages.count == 1 && outages.first?.lines.last?.contains("stays down") == true)
    }

    @Test mutating func `A user's update, and a stopped service, announce no outage`() throws {
        try world.add("web", schedule: nil)
        try world.add("idle") { $0.mode = .replicated(0) }
        world.outage = .refused("gone")
        try world.request(["web"])
        try pass(minutes: 3)
        #expect(world.notices.isEmpty && world.tables.imageUpdates.images.map(\.fault) == ["gone", "gone"])
    }

    @Test(arguments: [
        ("16", "reg.test/db:17 is a new major version for shop_db"),
        ("16.3", "shop_db can move to reg.test/db:16.4; reg.test/db:17.0 is a new major version for shop_db"),
    ])
    func `A new major version is shown with a word about data`(tag: String, summary: String) throws {
        var world = try UpdateWorld()
        try world.add("db", image: "db:\(tag)", schedule: nil)
        world.tags = ["16", "17", "16.3", "16.4", "17.0"]
        try world.change { try $0.imageUpdates.setCheck("daily") }
        try world.pass(seconds: 2)
        #expect(world.notices.map(\.summary) == [summary] && world.notices.first?.lines.last?.contains("data") == true)
        let check = ImageCheck(WatchedImage.all(in: world.tables) { _ in true }, for: .administrator, in: world.tables)
        let row = try #require(check.Services.first)
        #expect(row.NewMajorImage?.hasPrefix("reg.test/db:17") == true && row.NewMajorImage == row.NewerImages.last)
    }

    @Test(arguments: [("mysql:8.0", true), ("mysql:8.0.1", false), ("web:8.0", false)])
    func `A new minor version of a database has a word about data`(image: String, warns: Bool) throws {
        var world = try UpdateWorld()
        try world.add("db", image: image, schedule: nil)
        world.tags = ["8.0", "8.1", "8.0.1", "8.0.2"]
        try world.change { try $0.imageUpdates.setCheck("daily") }
        try world.pass(seconds: 2)
        let check = ImageCheck(WatchedImage.all(in: world.tables) { _ in true }, for: .administrator, in: world.tables)
        #expect(check.Services.map { [$0.NewerImages.count == 1, $0.NewMinorWarning != nil] } == [[true, warns]])
    }
}
