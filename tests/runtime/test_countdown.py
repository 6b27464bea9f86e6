"""A remaining time follows the recent rate, and work that stands still has none."""

from mys3d import limits
from mys3d.runtime.countdown import Countdown, Remaining, Samples


class Work:
    def __init__(self, left_bytes):
        self.now, self.left_bytes = 0.0, left_bytes
        self.countdown = Countdown(lambda: self.now)
        self.countdown.note(left_bytes)

    def run(self, seconds, bytes_per_second):
        for _ in range(seconds):
            self.now += 1
            self.left_bytes -= bytes_per_second
            self.countdown.note(self.left_bytes)
        return self.countdown.remaining()


def test_the_time_follows_the_rate_of_the_last_minutes():
    work = Work(100_000)
    assert work.run(1, 100).seconds is None
    assert work.run(499, 100) == Remaining(50_000, 100_000, 500)
    assert work.run(1000, 10) == Remaining(40_000, 100_000, 4000)
    assert work.countdown.remaining().percent == 60


def test_a_standstill_lengthens_the_time_then_ends_it_and_does_not_spoil_the_next_rate():
    work = Work(100_000)
    before = work.run(100, 100).seconds
    assert work.run(60, 0).seconds > 1.5 * before
    assert work.run(3540, 0) == Remaining(90_000, 100_000, None, 3600)
    assert work.run(10, 100).seconds == 890


def test_a_step_is_a_sign_of_life_and_no_rate():
    work = Work(1000)
    work.run(500, 0)
    work.countdown.note_step()
    assert work.countdown.remaining() == Remaining(1000, 1000, None, 0)


def test_what_a_count_corrects_is_neither_progress_nor_part_of_the_whole():
    work = Work(1000)
    for left_bytes in (9000, 5000, 2000):
        work.now += 10
        work.countdown.note(left_bytes, is_counting=True)
    work.countdown.note(800)
    assert work.countdown.remaining() == Remaining(800, 1000)


def test_a_round_is_resumed_unless_it_has_ended():
    work = Work(250)
    work.countdown.resume(1000)
    assert work.countdown.remaining().percent == 75
    assert work.run(1, 250) == Remaining()
    work.countdown.resume(1000)
    work.countdown.note(100)
    assert work.countdown.remaining().percent == 0


def test_unfinished_work_is_never_complete():
    assert [Remaining(left, 10**9).percent for left in (0, 1, 2 * 10**9)] == [99, 99, 0]


def test_frequent_samples_take_bounded_memory():
    samples = Samples(60.0)
    for step in range(20_000):
        samples.add(step / 100, step)
    assert len(samples.each) < limits.rate_samples_max + 5 and samples.each[-1][1] == 19_999
    assert 60 <= samples.each[-1][0] - samples.each[0][0] < 61
