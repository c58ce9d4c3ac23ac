//! Schemas and record formats: Avro, Protobuf, JSON Schema, JSON and MsgPack; pure.
