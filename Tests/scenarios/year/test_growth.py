"""The judgement tells leaks from figures that only move."""

import random
import unittest
from collections.abc import Callable

from growth import MIB, growing

TIMES = range(36)


def grows(mebibytes: Callable[[int], float]) -> bool:
    return bool(growing([{"memory swarmd": int(mebibytes(time) * MIB)} for time in TIMES]))


class GrowthTests(unittest.TestCase):
    def test_it_names_what_leaks_and_by_how_much(self) -> None:
        samples = [{"descriptors swarmd": 100 + time, "objects secrets": 30} for time in TIMES]
        self.assertEqual(growing(samples), {"descriptors swarmd": 12})

    def test_bounded_figures_pass(self) -> None:
        self.assertFalse(grows(lambda time: 10 * min(time, 14)), "a cache fills")
        self.assertFalse(grows(lambda time: 500 if time >= 33 else 50), "a spike at the end")
        self.assertFalse(grows(lambda time: 100 - time), "it shrinks")

    def test_a_leak_may_begin_late(self) -> None:
        self.assertTrue(grows(lambda time: 50 + 2 * max(0, time - 24)))

    def test_a_folder_may_appear_late(self) -> None:
        self.assertIn("disk new", growing([{"disk new": time * MIB} if time > 20 else {} for time in TIMES]))

    def test_teeth_and_noise_neither_hide_a_leak_nor_pass_for_one(self) -> None:
        for seed in range(200):
            chance = random.Random(seed)
            length, phase = chance.randint(2, 8), chance.randrange(8)
            level = [50 + 12 * ((time + phase) % length) / length + chance.random() for time in TIMES]
            leaking = [value + 0.8 * time for time, value in enumerate(level)]
            self.assertEqual((grows(level.__getitem__), grows(leaking.__getitem__)), (False, True), seed)

    def test_few_samples_and_unknown_kinds_are_refused(self) -> None:
        self.assertRaises(ValueError, growing, [{"memory swarmd": 1}] * 11)
        self.assertRaises(KeyError, growing, [{"weight swarmd": 1}] * 12)
