"""Tests for the values that a register read may return while several clients write to it."""

from ottla.sim.checkers.register import Register


def test_an_unacknowledged_write_may_or_may_not_be_read() -> None:
    register = Register()
    register.write(5, 1.0)
    assert register.may_be_read(None, 2.0)
    assert register.may_be_read(5, 2.0)


def test_an_acknowledged_write_must_be_read() -> None:
    register = Register()
    register.write(5, 1.0).acknowledged_s = 2.0
    assert register.may_be_read(5, 3.0)
    assert not register.may_be_read(None, 3.0)
    assert register.may_be_read(None, 1.5)


def test_a_newer_write_replaces_the_older_one() -> None:
    register = Register()
    register.write(5, 1.0).acknowledged_s = 2.0
    register.write(6, 3.0).acknowledged_s = 4.0
    assert register.may_be_read(6, 5.0)
    assert not register.may_be_read(5, 5.0)


def test_either_of_two_concurrent_writes_may_win() -> None:
    register = Register()
    register.write(5, 1.0).acknowledged_s = 4.0
    register.write(6, 2.0).acknowledged_s = 3.0
    assert register.may_be_read(5, 5.0)
    assert register.may_be_read(6, 5.0)
