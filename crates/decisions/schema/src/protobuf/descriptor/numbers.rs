//! The field numbers of `google/protobuf/descriptor.proto`.

/// The fields in which a file or a message has its declarations.
pub(super) struct Declarations {
    pub messages: u32,
    pub enums: u32,
    pub extensions: u32,
}

/// The fields in which a message or an enum has its reserved numbers and names.
pub(super) struct Reserved {
    pub ranges: u32,
    pub names: u32,
}

/// The name has this number in each message that has one.
pub(super) const NAME: u32 = 1;

// `FileDescriptorProto`.
pub(super) const FILE_PACKAGE: u32 = 2;
pub(super) const FILE_DEPENDENCY: u32 = 3;
pub(super) const FILE_SERVICE: u32 = 6;
pub(super) const FILE_OPTIONS: u32 = 8;
pub(super) const FILE_PUBLIC_DEPENDENCY: u32 = 10;
pub(super) const FILE_WEAK_DEPENDENCY: u32 = 11;
pub(super) const FILE_SYNTAX: u32 = 12;
pub(super) const FILE_EDITION: u32 = 14;
pub(super) const FILE_DECLARATIONS: Declarations =
    Declarations { messages: 4, enums: 5, extensions: 7 };

// `DescriptorProto`.
pub(super) const MESSAGE_FIELD: u32 = 2;
pub(super) const MESSAGE_EXTENSION_RANGE: u32 = 5;
pub(super) const MESSAGE_OPTIONS: u32 = 7;
pub(super) const MESSAGE_ONEOF: u32 = 8;
pub(super) const MESSAGE_DECLARATIONS: Declarations =
    Declarations { messages: 3, enums: 4, extensions: 6 };
pub(super) const MESSAGE_RESERVED: Reserved = Reserved { ranges: 9, names: 10 };

// `ExtensionRange`, and the reserved ranges, which have no options.
pub(super) const RANGE_START: u32 = 1;
pub(super) const RANGE_END: u32 = 2;
pub(super) const RANGE_OPTIONS: u32 = 3;

// `FieldDescriptorProto`.
pub(super) const FIELD_EXTENDEE: u32 = 2;
pub(super) const FIELD_NUMBER: u32 = 3;
pub(super) const FIELD_LABEL: u32 = 4;
pub(super) const FIELD_TYPE: u32 = 5;
pub(super) const FIELD_TYPE_NAME: u32 = 6;
pub(super) const FIELD_DEFAULT: u32 = 7;
pub(super) const FIELD_OPTIONS: u32 = 8;
pub(super) const FIELD_ONEOF_INDEX: u32 = 9;
pub(super) const FIELD_JSON_NAME: u32 = 10;
pub(super) const FIELD_PROTO3_OPTIONAL: u32 = 17;

// `OneofDescriptorProto`.
pub(super) const ONEOF_OPTIONS: u32 = 2;

// `EnumDescriptorProto`.
pub(super) const ENUM_CONSTANT: u32 = 2;
pub(super) const ENUM_OPTIONS: u32 = 3;
pub(super) const ENUM_RESERVED: Reserved = Reserved { ranges: 4, names: 5 };

// `EnumValueDescriptorProto`.
pub(super) const CONSTANT_NUMBER: u32 = 2;
pub(super) const CONSTANT_OPTIONS: u32 = 3;

// `ServiceDescriptorProto`.
pub(super) const SERVICE_METHOD: u32 = 2;
pub(super) const SERVICE_OPTIONS: u32 = 3;

// `MethodDescriptorProto`.
pub(super) const METHOD_INPUT_TYPE: u32 = 2;
pub(super) const METHOD_OUTPUT_TYPE: u32 = 3;
pub(super) const METHOD_OPTIONS: u32 = 4;
pub(super) const METHOD_CLIENT_STREAMING: u32 = 5;
pub(super) const METHOD_SERVER_STREAMING: u32 = 6;
