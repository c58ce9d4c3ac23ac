use crate::Format;
use crate::framing::{Framed, Guid, Payload, SchemaId};

const GUID: &str = "0b41ef67-651c-1848-8a8b-08bb67c75699";

#[test]
fn a_prefix_and_a_header_have_the_same_bytes() {
    let guid = SchemaId::Guid(Guid::parse(GUID).unwrap());
    let guid_bytes = b"\x01\x0b\x41\xef\x67\x65\x1c\x18\x48\x8a\x8b\x08\xbb\x67\xc7\x56\x99";
    let cases: [(SchemaId, Format, &[usize], &[u8]); 5] = [
        (SchemaId::Id(258), Format::Avro, &[], b"\0\0\0\x01\x02"),
        (guid, Format::Json, &[], guid_bytes),
        (SchemaId::Id(7), Format::Protobuf, &[], b"\0\0\0\0\x07\0"),
        (SchemaId::Id(7), Format::Protobuf, &[1], b"\0\0\0\0\x07\x02\x02"),
        (SchemaId::Id(7), Format::Protobuf, &[0, 64], b"\0\0\0\0\x07\x04\0\x80\x01"),
    ];
    // The payload itself looks like a prefix.
    let bytes = b"\0\0\0\0\x09x".as_slice();
    for (id, format, message, framing) in cases {
        assert_eq!(id.to_bytes(format, message), framing);
        let prefixed = [framing, bytes].concat();
        for framed in [Framed::read(None, &prefixed), Framed::read(Some(framing), bytes)] {
            let framed = framed.unwrap();
            assert_eq!(framed.id, id);
            assert_eq!(framed.payload(format), Ok(Payload { message: message.to_vec(), bytes }));
        }
        for end in 0..framing.len() {
            let read =
                Framed::read(None, &framing[..end]).and_then(|framed| framed.payload(format));
            assert!(read.is_err(), "{framing:?} up to {end}");
        }
    }
    assert_eq!(SchemaId::Id(7).to_bytes(Format::Protobuf, &[0]), b"\0\0\0\0\x07\0");
}

#[test]
fn invalid_framing_is_rejected() {
    assert!(Framed::read(None, b"{\"a\":1}").is_err());
    assert!(Framed::read(Some(b"7"), b"\0\0\0\0\x07").is_err(), "a header takes precedence");
    // A negative count, a negative index, two billion indexes, and a varint without end.
    for indexes in [b"\x01".as_slice(), b"\x02\x01", b"\xfe\xff\xff\xff\x0f\0\0", &[0xff; 20]] {
        let data = [b"\0\0\0\0\x07", indexes].concat();
        assert!(Framed::read(None, &data).unwrap().payload(Format::Protobuf).is_err());
    }
}

#[test]
fn guids_print_as_they_are_read() {
    assert_eq!(Guid::parse(&GUID.to_uppercase()).unwrap().to_string(), GUID);
    for invalid in
        ["", "7", GUID.get(1..).unwrap(), &GUID.replacen('0', "+", 1), &GUID.replace('b', "g")]
    {
        assert_eq!(Guid::parse(invalid), None, "{invalid}");
    }
}
