//! Fuzz targets for keys, certificates and names.

use chronik_security::{
    Principal, PrincipalMapping, certificate_name, jaas, key_store::parse_store,
};
use chronik_types::Secret;

use crate::take;

/// Parses the input as a key store of any format, with and without the password of the samples.
pub fn key_stores(data: &[u8]) {
    let _ = parse_store(data, Some(&Secret::new("secret")), None);
    let _ = parse_store(data, None, None);
}

/// Parses the input as a certificate, as JAAS text, as the name of a user, and as mapping rules with a subject.
pub fn names(mut data: &[u8]) {
    let _ = certificate_name::subject(data);
    let split = usize::from(take(&mut data)).min(data.len());
    let (rules, subject) = data.split_at(split);
    let (rules, subject) = (String::from_utf8_lossy(rules), String::from_utf8_lossy(subject));
    let _ = jaas::parse_file(&subject);
    let _ = jaas::parse_value(&subject);
    check_quoted_password(&subject);
    if let Ok(principal) = Principal::authenticated(&subject) {
        assert_eq!(principal.name(), subject);
        assert_ne!(principal, Principal::anonymous());
    }
    if let Ok(mapping) = PrincipalMapping::parse(&format!("RULE:{rules}/$1x$0/L,DEFAULT")) {
        let has_line_break = subject.contains(['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}']);
        assert_eq!(mapping.apply(&subject).is_none(), has_line_break, "DEFAULT matches every line");
    }
}

/// A password in quotation marks is one value, whatever characters it has.
fn check_quoted_password(password: &str) {
    let quoted = password.replace('\\', r"\\").replace('"', "\\\"");
    let module = jaas::parse_value(&format!("Module required user_a=\"{quoted}\" user_b=x;"));
    let module = module.expect("valid text");
    let values: Vec<_> = module.options.iter().map(|(_, value)| value.expose()).collect();
    assert_eq!(values, [password, "x"]);
}
