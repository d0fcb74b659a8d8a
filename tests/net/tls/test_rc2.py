"""RC2 decrypts what OpenSSL encrypts."""

from random import Random

from cryptography.hazmat.decrepit.ciphers.algorithms import RC2
from cryptography.hazmat.primitives.ciphers import Cipher, modes

from ottla.net.tls.rc2 import decrypt_cbc


def test_data_is_decrypted_with_any_key() -> None:
    random = Random(0)
    for _ in range(50):  # enough to use each entry of the table
        key, vector, data = random.randbytes(16), random.randbytes(8), random.randbytes(24)
        encrypted = Cipher(RC2(key), modes.CBC(vector)).encryptor().update(data)
        assert decrypt_cbc(key, vector, encrypted) == data
