"""All subjects of a registry. Only `apply` changes them, and other threads may read meanwhile."""

from collections.abc import Iterable
from typing import Any

from msgspec import MsgspecError, Struct, json, structs

from ottla.schemas.schema import Version
from ottla.schemas.subjects.config import LEVEL, LEVELS, MODES, Config
from ottla.schemas.subjects.records import LAST_ID_SUBJECT, Record

Place = tuple[str, int]
"""A subject and a version."""


class _Key(Struct, frozen=True):
    keytype: str
    subject: str | None = None
    version: int = 0


class _WithId(Struct):
    id: int


class UnknownRecord(Exception):
    """A record is damaged, or belongs to a feature that this registry does not have."""


class State:
    """Each method that returns a collection returns a copy."""

    def __init__(self, level: str = "BACKWARD") -> None:
        """`level` applies unless a record has another one."""
        self.default_config = {LEVEL: level}
        self.configs: dict[str | None, dict[str, Any]] = {}
        """By subject. None stands for all subjects, also in `modes`."""
        self.modes: dict[str | None, str] = {}
        self.last_id = 0
        """The highest id that was ever given."""
        self._subjects: dict[str, dict[int, Version]] = {}
        self._by_id: dict[int | str, dict[Place, Version]] = {}
        """By id, and by GUID."""
        self._by_referenced: dict[Place, dict[Place, Version]] = {}
        self._spellings: dict[_Key, tuple[bytes, ...]] = {}
        """The bytes of each key that has a value. Registries differ in their order of fields and `magic`."""

    def subjects(self) -> list[str]:
        """Return the names of all subjects, also of the soft deleted ones."""
        return sorted(self._subjects.copy())

    def versions(self, subject: str, *, with_deleted: bool = False) -> list[Version]:
        """Return the versions of a subject, the oldest first."""
        found = sorted(self._subjects.get(subject, {}).copy().items())
        return [each for _, each in found if with_deleted or not each.is_deleted]

    def version(self, subject: str, number: int) -> Version | None:
        return self._subjects.get(subject, {}).get(number)

    def with_id(self, id_or_guid: int | str) -> list[Version]:
        return list(self._by_id.get(id_or_guid, {}).copy().values())

    def ambiguous_ids(self) -> list[int]:
        """Return the ids that another registry has given to different texts."""
        ids = (each for each in self._by_id.copy() if isinstance(each, int))
        return sorted(each for each in ids if len({version.text for version in self.with_id(each)}) > 1)

    def tombstones(self, tombstone: Record) -> list[Record]:
        """Return a tombstone for each spelling of its key. After compaction, any other would apply again."""
        spellings = self._spellings.get(json.decode(tombstone.key, type=_Key), ())
        return [Record(each, None) for each in spellings] or [tombstone]

    def referring_to(self, version: Version) -> list[Version]:
        return list(self._by_referenced.get((version.subject, version.version), {}).copy().values())

    def stored_config(self, subject: str | None) -> dict[str, Any]:
        """Return the keys of a subject, completed by those of all subjects."""
        return self.default_config | self.configs.get(None, {}) | self.configs.get(subject, {})

    def config(self, subject: str) -> Config:
        return Config.of(self.stored_config(subject))

    def mode(self, subject: str | None) -> str:
        common = self.modes.get(None, "READWRITE")
        return common if common == "READONLY_OVERRIDE" else self.modes.get(subject, common)

    def apply(self, record: Record) -> None:
        """Raises UnknownRecord, and then only reserves the id that the record has."""
        try:
            key = json.decode(record.key, type=_Key)
            if (key.subject or "").startswith(":."):
                raise UnknownRecord("It belongs to a context, whose ids could be those of other schemas.")
            if key.keytype == "SCHEMA":
                self._apply_version(key, record.value)
            elif key.keytype != "NOOP" or key.subject == LAST_ID_SUBJECT:
                self._apply_other(key, record.value and json.decode(record.value, type=dict))
        except (MsgspecError, RecursionError, UnicodeError):
            raise UnknownRecord("It does not have the format of a schema registry.") from None
        others = tuple(each for each in self._spellings.get(key, ()) if each != record.key)
        if spellings := others if record.value is None else (*others, record.key):
            self._spellings[key] = spellings
        else:
            self._spellings.pop(key, None)

    def _apply_version(self, key: _Key, value: bytes | None) -> None:
        if value is not None:  # topics can have data with this id, even if the rest is unknown
            self.last_id = max(self.last_id, json.decode(value, type=_WithId, strict=False).id)
        new = None if value is None else json.decode(value, type=Version, strict=False)
        if new is not None and (new.subject, new.version) != (key.subject, key.version):
            raise UnknownRecord("Its key and its value name different versions.")
        if new is not None and not new.guid:
            new = structs.replace(new, guid=new.guid_for(new.text))
        self._replace(self.version(key.subject or "", key.version), new)

    def _apply_other(self, key: _Key, value: Any) -> None:
        versions = self.versions(key.subject or "", with_deleted=True)
        match key.keytype, value:
            case "CONFIG", None:
                self.configs.pop(key.subject, None)
            case "CONFIG", dict() if value.get(LEVEL) in (None, *LEVELS):
                self.configs[key.subject] = {
                    k: v for k, v in value.items() if v is not None and k != "subject"
                }
            case "MODE", None:
                self.modes.pop(key.subject, None)
            case "MODE", {"mode": mode} if mode in MODES:
                self.modes[key.subject] = mode
            case "NOOP", {"id": int(id_)}:
                self.last_id = max(self.last_id, id_)
            case "DELETE_SUBJECT", {"version": int(last)}:
                self._delete(each for each in versions if each.version <= last)
            case "CLEAR_SUBJECT", dict():
                self._delete((each for each in versions if each.is_deleted), is_permanent=True)
            case _, dict():
                raise UnknownRecord("The registry does not know its type or its value.")

    def _delete(self, versions: Iterable[Version], *, is_permanent: bool = False) -> None:
        for each in versions:
            self._replace(each, None if is_permanent else structs.replace(each, is_deleted=True))

    def _replace(self, old: Version | None, new: Version | None) -> None:
        """Add before removing, so that a reader in another thread never misses a version that stays."""
        added = [] if new is None else self._entries(new)
        for index, key, place in added:
            index.setdefault(key, {})[place] = new
        for index, key, place in [] if old is None else self._entries(old):
            if index.get(key, {}).get(place) is old:
                del index[key][place]
                if not index[key]:
                    del index[key]

    def _entries(self, version: Version) -> list[tuple[dict[Any, dict[Any, Any]], Any, Any]]:
        """Return each index that has a version, with its outer and its inner key."""
        place = version.subject, version.version
        return [
            (self._subjects, *place),
            (self._by_id, version.id, place),
            (self._by_id, version.guid, place),
            *((self._by_referenced, (each.subject, each.version), place) for each in version.references),
        ]
