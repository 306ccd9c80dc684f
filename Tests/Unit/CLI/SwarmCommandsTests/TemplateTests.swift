import ArgumentParser
import DockerSchema
import Testing

@testable import CommandSupport
@testable import SwarmClient

@Suite struct TemplateTests {
    private let value = JSONValue.object([
        "Name": .string("web"), "Count": .integer(3), "Tags": .array([.string("a"), .string("b")]),
        "Spec": .object(["Labels": .object(["zone": .string("eu")])]), "Empty": .array([]),
        "Ports": .object(["80/tcp": .array([.object(["HostPort": .string("8080")])])]),
    ])

    @Test(arguments: [
        ("{{.Name}}", "web"), ("{{ .Name | upper }}!", "WEB!"), ("{{.Spec.Labels.zone}}", "eu"),
        ("{{json .Tags}}", #"["a","b"]"#), ("{{.Tags}}", "[a b]"), ("{{.Name}}\\t{{.Count}}", "web\t3"),
        ("{{range .Tags}}<{{.}}>{{end}}", "<a><b>"), ("{{range .Empty}}x{{else}}none{{end}}", "none"),
        ("{{if .Name}}yes{{else}}no{{end}}", "yes"), ("{{join .Tags \",\"}}", "a,b"),
        ("{{index .Tags 1}}", "b"), ("{{len .Tags}}", "2"), ("{{.Missing}}", "<no value>"),
        ("{{.Spec}}", "map[Labels:map[zone:eu]]"),
        ("{{(index .Ports \"80/tcp\" 0).HostPort}}", "8080"), ("{{index .Spec.Labels \"zone\"}}", "eu"),
        ("{{range $key, $value := .Spec.Labels}}{{$key}}={{$value}}{{end}}", "zone=eu"),
        ("{{$n := .Name}}{{range .Tags}}{{$n}}{{.}}{{$.Count}} {{end}}", "weba3 webb3 "),
        ("{{if eq .Name \"db\"}}1{{else if and (gt .Count 2) (not .Empty)}}2{{else}}3{{end}}", "2"),
        ("{{with .Spec}}{{.Labels.zone}}{{end}}{{with .Missing}}x{{else}}-{{end}}", "eu-"),
        ("a {{- .Name -}} b", "awebb"), ("{{printf \"%-5s|%03d|%.1f\" .Name .Count 1.25}}", "web  |003|1.2"),
        ("{{/* said */}}{{.Tags | join \"+\"}}", "a+b"), ("{{index (split \"x:y\" \":\") 1}}", "y"),
        ("{{if .Ports}}has{{end}}", "has"), ("{{println .Name}}", "web\n"), ("{{slice .Name 1 2}}", "e"),
    ])
    func aTemplateIsRendered(template: String, expected: String) throws {
        #expect(try Template(template).render(value) == expected)
    }

    @Test(arguments: ["with .Name", "with .Missing}}{{else", "if .Name", "range .Tags", "range .Empty}}{{else"])
    func assignmentsOutliveABlockAndDeclarationsDoNot(block: String) throws {
        func render(_ body: String) throws -> String {
            try Template("{{$x := 1}}{{\(block)}}\(body){{end}}{{$x}}{{.Name}}").render(value)
        }
        #expect(try render("{{$x = 2}}") == "2web")
        #expect(try render("{{with 3}}{{$x = .}}{{end}}") == "3web")
        #expect(try render("{{with $x = 4}}{{end}}") == "4web")
        #expect(try render("{{$x := 2}}{{$x = 3}}") == "1web")
        #expect(try render("{{with $x := 2}}{{$x = 3}}{{end}}") == "1web")
    }

    @Test(arguments: ["{{.Name", "{{}}", "{{end}}", "{{range .Tags}}", "{{json \"x}}", "{{(.Name}}", "{{.Name)}}"])
    func aBrokenTemplateIsRefused(template: String) {
        #expect(throws: CommandFailure.self) { try Template(template) }
    }

    @Test func aTableTemplateHasHeadings() throws {
        let listing = Listing(columns: [("IMAGE ID", "ID")], rows: [["ID": "1", "Size": "2"]])
        let options = try OutputOptions.parse(["--format", "table {{.ID}}\\t{{.Size}}"])
        #expect(try listing.lines(options, width: nil) == ["IMAGE ID   SIZE", "1          2"])
    }
}
