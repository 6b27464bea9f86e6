"""What mys3d says to people, as records: an id, values, the field concerned, and remedies.

    Message("general.unknown-outcome", operation=operation_id.hex())

Invariant: programs decide by the id and the values, never by a sentence. The sentences are in `texts/`, and a front
end renders them last, in its language.
"""

from mys3d.messages.records import Message, Remedy, Value, clauses, verbatim

__all__ = ["Message", "Remedy", "Value", "clauses", "verbatim"]
