//! Values of records, as the command line and the console decode them.

use chronik_schema::{json, msgpack};

/// Decodes a value. MsgPack must become valid JSON of limited size.
pub fn values(data: &[u8]) {
    let _ = json::compact(data);
    let Some(text) = msgpack::to_json(data) else { return };
    assert!(text.len() <= 10 * data.len(), "{text}");
    assert_eq!(json::compact(text.as_bytes()).as_ref(), Some(&text));
}
