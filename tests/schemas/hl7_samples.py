"""Sample HL7 messages about fictitious patients."""

from hypothesis import strategies as st


def admission(number: object = 1, *, acks: str = "|", charset: str = "", name: str = "Doe^Jane") -> bytes:
    """`acks` is MSH-15 and MSH-16."""
    return (
        f"MSH|^~\\&|ADT|NORTH|LAB|SOUTH|20260101120000||ADT^A01^ADT_A01|{number}|P|2.5.1|||{acks}||{charset}\r"
        "EVN|A01|20260101120000\r"
        f"PID|1||77^^^STATE^SS~p{number}^^^NORTH&1.2.3&ISO^MR||{name}||19800203|F|||1 Main St^^Springfield\r"
        "PV1|1|I|ICU^2^7||||4^House^Greg\r"
    ).encode()


ODD = [
    admission(),
    admission().replace(b"\r", b"\n"),
    admission().replace(b"\r", b"\r\n") + b"\r\n",
    admission()[:-1],
    admission() + b"ZZ1\rZZ2|\rZZ3|^|~|&|a^^|~~b&&^\r",
    admission(name="Müller^Zoë", charset="UNICODE UTF-8"),
    admission(name="Müller^€", charset="8859/15").decode().encode("iso8859-15"),
    admission(name="許^功", charset="BIG-5").decode().encode("big5"),
    admission(name=r"a\F\b\S\c\T\d\R\e\E\f^\H\g\N\^x\.br\y"),
    admission().replace(b"^~\\&", b"^~\\&#").replace(b"2.5.1", b"2.7"),
    admission().translate(bytes.maketrans(b"|^~\\&", b"!@$?*")),
]
"""What senders really write."""
PIECES = [bytes([each]) for each in b"|^~\\&#a \r\n\xfc\x0b\x1c"]
PIECES += [
    b"\rPID|",
    b"\nOBX|",
    b"\\F\\",
    b"\\X0d\\",
    b"\\.br\\",
    b"\\H\\",
    b"\xc3\xbc",
    b"|" * 15,
    b"8859/1",
]
HEADERS = [b"MSH|^~\\&", b"MSH|^~\\&#|", b"\xef\xbb\xbf\nMSH|^~\\&|", b"MSH|^~|", b"MSH|^~\\|", admission()]
ANY_BYTES = st.builds(
    lambda header, rest: header + b"".join(rest), st.sampled_from(HEADERS), st.lists(st.sampled_from(PIECES))
)
