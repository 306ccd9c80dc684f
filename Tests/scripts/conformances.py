#!/usr/bin/env python3
"""Fails if swarmctl's index of protocol conformances disagrees with this toolchain's runtime, or is no longer asked."""

import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

PROGRAM = """
import Glibc
protocol Marked {}
struct Plain: Marked, Hashable, Codable {}
struct Bare {}
struct Box<Value>: Error { struct Inner: Hashable {} }
extension Box: Marked where Value: Marked {}
extension Optional: Marked where Wrapped == Int {}
enum Choice: String, CaseIterable, Marked { case one }
class Base: Marked {}
class Derived: Base {}
final class Cell<Value>: Marked {}
extension Cell: Error where Value: Error {}
actor Worker: Marked {}
protocol Fault: Error {}
extension timespec: Marked {}
struct Isolated: @MainActor Marked {}
let types: [Any.Type] = [
    Plain.self, Bare.self, Box<Plain>.self, Box<Bare>.self, Box<Bare>.Inner.self, Int?.self, Bare?.self, Choice.self,
    Derived.self, timespec.self, Isolated.self, [Plain].self, [Bare].self, [String: Int].self, String.self,
    (Int, Int).self, (() -> Void).self, (any Error).self, Plain.Type.self, Base.self, Cell<Bare>.self,
    Cell<Box<Bare>>.self, Worker.self, Any.self, AnyObject.self, (any Marked).self, (any Fault).self,
    (any Base & Error).self, (any Error & Marked).self, (any Collection<Int>).self,
]
for type in types {
    print(type is any Marked.Type, type is any Hashable.Type, type is any Codable.Type, type is any Error.Type)
    print(type is any Collection.Type, type is any CaseIterable.Type, type is any CustomStringConvertible.Type)
}
"""
WRAPS = "-Wl" + "".join(f",--wrap=swift_conformsToProtocol{end}" for end in ("", "Common", "WithExecutionContext"))

with tempfile.TemporaryDirectory() as folder:
    Path(folder, "main.swift").write_text(PROGRAM)
    for command in (
        ["clang", "-O2", "-fPIC", "-c", Path(__file__).resolve().with_suffix(".c")],
        ["swiftc", "-static-stdlib", "main.swift", "conformances.o", "-Xclang-linker", WRAPS, "-o", "main"],
    ):
        subprocess.run(command, cwd=folder, check=True)
    end = subprocess.run([f"{folder}/main"], env={"SWIFT_BACKTRACE": "enable=no"}, capture_output=True, text=True)
answers = Counter(end.stderr.split())
if end.returncode != 0 or set(answers) != {"conforms", "lacks", "runtime"}:
    sys.exit(f"conformances.py: status {end.returncode} after {answers}: adapt Sources/CLI/CConformances, or remove it")
