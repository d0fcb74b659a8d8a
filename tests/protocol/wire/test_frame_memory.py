"""Large frame buffers are reused, but never while a view of them exists."""

from ottla.protocol.wire.frame_memory import FrameMemory

LARGE = 100_000


def test_a_buffer_is_reused_when_no_view_exists() -> None:
    memory = FrameMemory()
    frame = memory.take(LARGE)
    frame[:5] = b"first"
    del frame

    assert bytes(memory.take(LARGE - 10)[:5]) == b"first"


def test_a_buffer_with_a_view_is_not_reused() -> None:
    memory = FrameMemory()
    frame = memory.take(LARGE)
    frame[:5] = b"first"
    records = frame[:5]
    del frame
    for _ in range(3):
        memory.take(LARGE)[:5] = b"other"

    assert bytes(records) == b"first"


def test_several_frames_may_be_in_use_at_once() -> None:
    memory = FrameMemory(at_once=2)
    frames = [memory.take(LARGE) for _ in range(2)]
    for number, frame in enumerate(frames):
        frame[0] = number + 1
    del frame, frames

    first = memory.take(LARGE)
    assert {first[0], memory.take(LARGE)[0]} == {1, 2}


def test_released_buffers_are_not_reused() -> None:
    memory = FrameMemory()
    memory.take(LARGE)[:5] = b"first"
    memory.release()

    assert bytes(memory.take(LARGE)[:5]) == bytes(5)


def test_every_frame_has_the_requested_size() -> None:
    memory, sizes = FrameMemory(), [0, 10, LARGE, 10_000_000, LARGE]

    assert [len(memory.take(size)) for size in sizes] == sizes
