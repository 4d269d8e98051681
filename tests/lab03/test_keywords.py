"""Lab 3's keywords: which worker takes a line, and which answer belongs to it."""

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load


@pytest.mark.parametrize(
    "line, answer, own",
    [
        ("isprime", "7 is prime", False),
        ("isprime", "isprime : expected isprime N", True),
        ("gcd 4 2", "gcd for 6 4 is 2", False),
        ("gcd 4 6", "gcd for 6 4 is 2", False),
        ("isprime 7", "gcd for 7 14 is 7", False),
        ("gcd 1", "gcd 1: two numbers, please", True),
        ("gcd 1", "gcd 12 : expected gcd A B", False),
        ("isprime 7", "7 is not prime", True),
        ("isprime 7", "77 is not prime", False),
        ("isprime 7", "isprime 7 : isprime is busy", True),
        ("isprime 7", "7 is a prime", True),
        ("upper abc", "abc is ABC", True),
        ("upper it is so", "upper for it is so is IT IS SO", True),
        ("lcm 4 6", "The lcm of 4 and 6 is 12", True),
        ("lcm 4 6", "lcm 4 6 = 12", True),
        ("lcm 4 6", "gcd for 4 6 is 2", False),
        ("lcm 4 6", "lcm for 4 6 is 12", True),
        ("lcm 4 6", "gcd 4 6 7 : expected gcd A B", False),
        ("upper abc", "isprime abc : expected isprime N", False),
    ],
)
def test_an_answer_is_known_by_what_it_repeats(line, answer, own):
    client = load(ROOT / "lab03_zmq/client.py")
    assert (client.is_refusal(answer, line) or client.is_answer(answer, line)) == own


def test_at_the_end_of_its_input_a_client_waits_for_its_own_answer(pipeline):
    """The answers to another client are not taken for the one to `isprime` without a number."""
    other = pipeline.client()
    other.write("".join(f"isprime {n}\n" for n in range(5_000)))
    for _ in range(4):
        client = pipeline.client()
        client.write("isprime\n")
        client.close_stdin()
        assert client.wait() == 0
        assert "isprime : expected isprime N" in client.out
    assert "4999 is" not in other.out  # it still asked


@pytest.mark.parametrize(
    "topic, line, taken",
    [
        ("upper", "upper abc", True),
        ("upper", "upper", True),
        ("upper", "upper\tabc", True),
        ("upper ", "upper abc", True),
        ("upper", "uppercase abc", False),
        ("upper", "upper_case abc", False),
        ("upper", "upper-case abc", False),
        ("upper", "upperé abc", False),
        ("upper", "upper\u00a0abc", True),  # as workers split it
        ("upper", "lower abc", False),
        ("upper a", "upper abc", False),
        ("to-upper", "to-uppercase abc", False),
        ("u", "upper abc", False),
        ("", "upper abc", True),
        ("abc", "upper abc", False),
    ],
)
def test_a_line_is_taken_if_a_subscription_ends_where_a_word_does(topic, line, taken):
    assert load(ROOT / "lab03_zmq/server.py").begins_with(line, topic) == taken
