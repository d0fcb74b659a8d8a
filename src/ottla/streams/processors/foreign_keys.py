"""Foreign-key joins between tables (KIP-213).

The task that owns a left value sends a subscription to the task that owns its foreign key in the right table.
That task responds with the current right value, and responds again whenever the value changes.

A response is stale if the left value has changed in the meantime. As in Java, the response carries a hash of
the left value's bytes to detect this. However, equal objects can encode to different bytes: sets are
unordered, 1 may be read back as 1.0, and a new application version may write a different schema. For objects,
the response therefore also carries the foreign key in a header, and stays valid as long as the left value
still has that foreign key.

A stale response may be exactly the one that should have deleted a result. In an inner join, Java sends no
further response while the left value is unmatched, so the old result remains. Ottla responds to every
subscription instead, and these extra responses take effect only if there is a result to delete.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from ottla.client.serdes.serde import Serde, format_name
from ottla.protocol.records.records import Header
from ottla.streams.state.stores.subscriptions import (
    Instruction,
    Response,
    Subscription,
    SubscriptionStore,
    value_hash,
)
from ottla.streams.topology.graph import ProcessorContext, ProcessorFactory, RecordHandler
from ottla.streams.topology.table_values import Values
from ottla.streams.topology.user_function import UserFunction

_FOREIGN_KEY: Final = "__streams.foreign-key"
"""The name of the header that carries the foreign key. It is always the last header in a response."""
_NO_MATCH: Final = ("__streams.no-match", b"")
"""Marks a response that Java wouldn't send. It precedes the foreign-key header."""
_DELETE_IF_PRESENT: Final = object()
_CANONICAL_FORMATS: Final = ("bytes", "text", "integer")
"""The formats that always encode equal values to the same bytes."""


@dataclass(frozen=True)
class ForeignKeyJoin:
    """The steps of a foreign-key join. `select` extracts the foreign key from a left value."""

    left: Values
    right: Values
    select: UserFunction
    function: UserFunction
    value: Serde[Any]
    """The serde for left values."""
    foreign_key: Serde[Any]
    store: str
    """The store for subscriptions."""
    is_left: bool

    def subscribe(self, context: ProcessorContext) -> RecordHandler:
        """Send subscriptions as the left table changes."""
        forward = context.forward
        partition = context.partition

        def process(key: Any, change: tuple[Any, Any], timestamp: int) -> None:
            new, old = change
            for foreign_key, instruction in self._instructions(key, new, old):
                forward(foreign_key, Subscription(self._hash(new), instruction, key, partition), timestamp)

        return process

    def _instructions(self, key: Any, new: Any, old: Any) -> list[tuple[Any, Instruction]]:
        """Return the foreign keys that a change affects, each with the instruction to send."""
        select, takes_key = self.select
        new_key = None
        if new is not None:
            new_key = select(key, new) if takes_key else select(new)
        old_key = None
        if old is not None:
            old_key = select(key, old) if takes_key else select(old)

        if new is None and old is None:
            return []
        has_moved = old_key is not None and self._encode(new_key) != self._encode(old_key)
        if self.is_left:
            unsubscribe = [(old_key, Instruction.DELETE_KEY_NO_PROPAGATE)] if has_moved else []
            return [*unsubscribe, (new_key, Instruction.PROPAGATE_NULL_IF_NO_FK_VAL_AVAILABLE)]

        if new_key is None:
            return [] if old_key is None else [(old_key, Instruction.DELETE_KEY_AND_PROPAGATE)]
        if has_moved:
            return [
                (old_key, Instruction.DELETE_KEY_NO_PROPAGATE),
                (new_key, Instruction.PROPAGATE_NULL_IF_NO_FK_VAL_AVAILABLE),
            ]
        return [(new_key, Instruction.PROPAGATE_ONLY_IF_FK_VAL_AVAILABLE)]

    def receive(self, context: ProcessorContext) -> RecordHandler:
        """Store incoming subscriptions."""
        forward = context.forward
        store: SubscriptionStore = context.store(self.store)

        def process(foreign_key: Any, subscription: Subscription, timestamp: int) -> None:
            if foreign_key is not None:
                store.put(foreign_key, subscription, timestamp)
            elif subscription.instruction is not Instruction.PROPAGATE_NULL_IF_NO_FK_VAL_AVAILABLE:
                return
            forward(foreign_key, subscription, timestamp)

        return process

    def respond(self, context: ProcessorContext) -> RecordHandler:
        """Respond to a new subscription with the current value."""
        send = self._sender(context)
        get = self.right.getter(context)

        def process(foreign_key: Any, subscription: Subscription, timestamp: int) -> None:
            hash_, instruction, key, partition = subscription
            found = None if foreign_key is None else get(foreign_key)
            if instruction is Instruction.DELETE_KEY_NO_PROPAGATE:
                return

            headers = context.headers()
            if instruction is Instruction.PROPAGATE_ONLY_IF_FK_VAL_AVAILABLE and found is None:
                context.set_headers((*headers, _NO_MATCH))

            is_deleted = instruction is Instruction.DELETE_KEY_AND_PROPAGATE
            value = None if found is None or is_deleted else found.value
            latest = timestamp if found is None else max(timestamp, found.timestamp)
            send(key, Response(hash_, value, partition), latest, None if is_deleted else foreign_key)
            context.set_headers(headers)

        return process

    def respond_to_all(self, context: ProcessorContext) -> RecordHandler:
        """Respond to every subscriber when a value in the right table changes."""
        send = self._sender(context)
        store: SubscriptionStore = context.store(self.store)

        def process(foreign_key: Any, change: tuple[Any, Any], timestamp: int) -> None:
            for subscription in store.of(foreign_key):
                response = Response(subscription.hash, change[0], subscription.partition)
                send(subscription.key, response, timestamp, foreign_key)

        return process

    def _sender(self, context: ProcessorContext) -> Callable[[Any, Response, int, Any], None]:
        """Return a function that sends a response.

        That function's last argument is the left value's foreign key.
        """
        needs_header = format_name(self.value) not in _CANONICAL_FORMATS

        def send(key: Any, response: Response, timestamp: int, foreign_key: Any) -> None:
            headers = context.headers()
            if needs_header:
                context.set_headers((*headers, (_FOREIGN_KEY, self._encode(foreign_key))))
            context.forward(key, response, timestamp)
            context.set_headers(headers)

        return send

    def resolve(self, context: ProcessorContext) -> RecordHandler:
        """Join a response with the left value, unless the response is stale."""
        forward = context.forward
        get = self.left.getter(context)
        join, takes_key = self.function
        select = self.select.as_keyed_function()

        def process(key: Any, response: Response, timestamp: int) -> None:
            found = get(key)
            left = None if found is None else found.value
            header = _pop_header(context, _FOREIGN_KEY)
            has_no_match = _pop_header(context, _NO_MATCH[0]) is not None

            if response.hash != self._hash(left):
                foreign_key = None if left is None else select(key, left)
                if foreign_key is None and not self.is_left:  # this value has no subscription
                    has_no_match = True
                elif (
                    left is None
                    or response.hash is None
                    or header != (_FOREIGN_KEY, self._encode(foreign_key))
                ):
                    return

            right = response.value
            if has_no_match:
                forward(key, _DELETE_IF_PRESENT, timestamp)
            elif left is not None and (right is not None or self.is_left):
                forward(key, join(key, left, right) if takes_key else join(left, right), timestamp)
            else:
                forward(key, None, timestamp)

        return process

    def _encode(self, foreign_key: Any) -> bytes | None:
        return None if foreign_key is None else self.foreign_key.serialize(foreign_key)

    def _hash(self, value: Any) -> bytes | None:
        return None if value is None else value_hash(self.value.serialize(value) or b"")


def keep_results(store_name: str, start_table: ProcessorFactory) -> ProcessorFactory:
    """Wrap the step that stores the results of `ForeignKeyJoin.resolve`."""

    def start(context: ProcessorContext) -> RecordHandler:
        keep = start_table(context)
        get = context.store(store_name).get

        def process(key: Any, result: Any, timestamp: int) -> None:
            if result is not _DELETE_IF_PRESENT:
                keep(key, result, timestamp)
            elif get(key) is not None:
                keep(key, None, timestamp)

        return process

    return start


def _pop_header(context: ProcessorContext, name: str) -> Header | None:
    """Remove and return the current record's last header, if it has the given name."""
    headers = context.headers()
    if not headers or headers[-1][0] != name:
        return None
    context.set_headers(headers[:-1])
    return headers[-1]
