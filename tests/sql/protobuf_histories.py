"""A random Protobuf message that changes from version to version. Python's Protobuf writes and reads its records."""

import base64
import itertools
from dataclasses import dataclass, field

from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, struct_pb2, timestamp_pb2

Declared = descriptor_pb2.FieldDescriptorProto
SCALARS = {"int32": Declared.TYPE_INT32, "int64": Declared.TYPE_INT64, "uint64": Declared.TYPE_UINT64,
           "sint64": Declared.TYPE_SINT64, "double": Declared.TYPE_DOUBLE, "bool": Declared.TYPE_BOOL,
           "string": Declared.TYPE_STRING}
WELL_KNOWN = ["Timestamp", "Struct"]


@dataclass(eq=False)
class Message:
    name: str
    fields: list = field(default_factory=list)


@dataclass
class Enum:
    name: str
    symbols: list


@dataclass
class Field:
    names: list
    number: int
    # A name of SCALARS or WELL_KNOWN, a Message or an Enum.
    type: object
    # "single", "optional", "repeated" or "oneof".
    label: str
    # The first version that lacks it.
    removed_in: int | None = None
    published_names: set = field(default_factory=set)


class ProtobufHistory:
    format = "PROTOBUF"

    def __init__(self, random, name):
        self.random = random
        self.names = (f"{name.lower()}{number}" for number in itertools.count())
        self.messages, self.enums, self.versions, self.files = [], [], [], []
        self.root = self.new_message(name, 0)

    def new_message(self, name, depth):
        self.messages.append(message := Message(name))
        for _ in range(self.random.randrange(2, 5)):
            self.add_field(message, depth + 1, may_recur=True)
        return message

    def add_field(self, message, depth, may_recur=False):
        """All versions have a recursive field, so the nested messages have had the same names as the outer one."""
        messages = ["self"] * may_recur + ["message"] * 3 * (depth < 3)
        of = self.random.choice([*SCALARS, *WELL_KNOWN, "enum", "enum", *messages])
        if of == "enum":
            self.enums.append(of := Enum(next(self.names).title(), [next(self.names).upper() for _ in range(3)]))
        elif of in ("self", "message"):
            of = message if of == "self" else self.new_message(next(self.names).title(), depth)
        label = self.random.choice(["single", "single", "single", "optional", "repeated"])
        message.fields.insert(self.random.randint(0, len(message.fields)),
                              Field([next(self.names)], len(message.fields) + 1, of, label))

    def messages_in(self, message):
        yield message
        for one in message.fields:
            if isinstance(one.type, Message) and one.type is not message and one.removed_in is None:
                yield from self.messages_in(one.type)

    def change(self, may_remove):
        message = self.random.choice([self.root, *self.messages_in(self.root)])
        kept = [one for one in message.fields if one.removed_in is None]
        one = self.random.choice(kept)
        removals = ["remove"] * 6 * may_remove
        match self.random.choice(["add", "add", "rename", "rename", *removals, "retype", "retype", "oneof"]):
            case "add":
                self.add_field(message, 2)
            case "rename" if one.label != "oneof":
                one.names.append(next(self.names))
            case "remove" if len(kept) > 1 and one.label != "oneof" and one.type is not message:
                one.removed_in = len(self.versions)
            case "retype" if one.type == "int32":
                one.type = "int64"
            case "retype" if one.type == "string" and one.label == "single":
                one.label = "repeated"
            case "retype" if isinstance(one.type, Enum):
                one.type.symbols[self.random.randrange(3)] = next(self.names).upper()
            case "oneof" if one.label == "single":
                one.label = "oneof"

    def describe(self, keeps_removed):
        file = descriptor_pb2.FileDescriptorProto(name="history.proto", package="shop", syntax="proto3", dependency=[
            "google/protobuf/struct.proto", "google/protobuf/timestamp.proto"])
        for enum in self.enums:
            file.enum_type.add(name=enum.name, value=[{"name": name, "number": i} for i, name in enumerate(enum.symbols)])
        for message in self.messages:
            declared = file.message_type.add(name=message.name)
            for one in message.fields:
                if keeps_removed or one.removed_in is None:
                    self.declare(one, declared)
            # The oneofs that stand for `optional` come last.
            for added in declared.field:
                if added.proto3_optional:
                    added.oneof_index = len(declared.oneof_decl)
                    declared.oneof_decl.add(name=f"_{added.name}")
        return file

    def declare(self, one, message):
        added = message.field.add(name=one.names[-1], number=one.number, label=(
            Declared.LABEL_REPEATED if one.label == "repeated" else Declared.LABEL_OPTIONAL))
        if isinstance(one.type, str) and one.type in SCALARS:
            added.type = SCALARS[one.type]
        else:
            added.type = Declared.TYPE_ENUM if isinstance(one.type, Enum) else Declared.TYPE_MESSAGE
            added.type_name = f".google.protobuf.{one.type}" if isinstance(one.type, str) else f".shop.{one.type.name}"
        if one.label == "optional":
            added.proto3_optional = True
        elif one.label == "oneof":
            added.oneof_index = len(message.oneof_decl)
            message.oneof_decl.add(name=f"choice{one.number}")

    def message_class(self, file):
        pool = descriptor_pool.DescriptorPool()
        for serialized in (struct_pb2.DESCRIPTOR.serialized_pb, timestamp_pb2.DESCRIPTOR.serialized_pb):
            pool.AddSerializedFile(serialized)
        added = pool.AddSerializedFile(file.SerializeToString())
        return message_factory.GetMessageClass(added.message_types_by_name[self.root.name])

    def random_value(self, of, depth):
        """In Protobuf's JSON."""
        random = self.random
        if isinstance(of, Message):
            return {one.names[-1]: [self.random_value(one.type, depth + 1) for _ in range(random.randrange(3))]
                    if one.label == "repeated" else self.random_value(one.type, depth + 1)
                    for one in of.fields if one.removed_in is None and depth < 3 and random.random() < 0.8}
        if isinstance(of, Enum):
            return random.choice(of.symbols)
        number = random.choice([0, random.randrange(1, 1000), random.randrange(1, 1000)])
        return {"int32": -number, "int64": number << 52, "uint64": number << 54, "sint64": -number << 50,
                "double": number / 8, "bool": number > 0, "string": "ü" * (number % 3),
                "Timestamp": f"2026-01-31T05:00:00.{number:03}{random.choice(['007', '000007'])}Z",
                "Struct": {"size": number, "price": number + 0.25, "tags": ["a", None], "box": {"open": True}}}[of]

    def publish(self):
        """Returns the current version's descriptor, and a few payloads."""
        for message in self.messages:
            for one in message.fields:
                one.published_names.add(one.names[-1])
        file = self.describe(keeps_removed=False)
        self.files.append(file)
        self.versions.append(self.message_class(file))
        messages = [json_format.ParseDict(self.random_value(self.root, 0), self.versions[-1]()) for _ in range(4)]
        return base64.b64encode(file.SerializeToString()).decode(), [b"\0" + one.SerializeToString() for one in messages]

    def read(self, version, payload):
        """The columns of a record: the newest version reads it, together with the fields that the record still had."""
        reader = self.message_class(self.describe(keeps_removed=True))
        # A version that only removes the latest additions gets the earlier one's id, so its records are the earlier one's.
        return self.columns(self.root, reader.FromString(payload[1:]), self.files.index(self.files[version]))

    def columns(self, of, value, version):
        if isinstance(of, Enum):
            return of.symbols[value]
        if not isinstance(of, Message):
            return json_format.MessageToDict(value) if of in WELL_KNOWN else value
        out = {}
        for one in of.fields:
            name = one.names[-1]
            declared = value.DESCRIPTOR.fields_by_name[name]
            was_removed = one.removed_in is not None and version >= one.removed_in
            if was_removed or (declared.has_presence and not value.HasField(name)):
                content = None
            elif one.label == "repeated":
                content = [self.columns(one.type, item, version) for item in getattr(value, name)]
            else:
                content = self.columns(one.type, getattr(value, name), version)
            if one.label == "oneof":
                group = declared.containing_oneof
                position = [each.name for each in value.DESCRIPTOR.oneofs].index(group.name)
                out[f"{group.name}_{position}"] = None if content is None else {name: content}
            else:
                out |= dict.fromkeys(one.published_names, content)
        return out
