import Primitives
import Testing

@Suite struct CalendarDayTests {
    @Test(arguments: [("2030-02-31", false), ("2030-02-29", false), ("2028-02-29", true), ("2030-04-31", false)])
    func onlyDaysOfTheCalendarAreParsed(day: String, exists: Bool) {
        #expect((Timestamp(rfc3339: day + "T00:00:00Z") != nil) == exists)
    }
}
