//! Subject of a client certificate as text, in the form of Java's `X500Principal.getName`.
//!
//! ACLs and mapping rules written for Kafka contain this text, so that every character matters: a DENY
//! entry does not match a name with an additional space.

use x509_parser::{
    asn1_rs::{Any, Tag},
    prelude::{FromDer, X509Certificate, X509Name},
};

/// The attributes that Java writes with a short name. It writes all others as OID and hexadecimal value.
const SHORT_NAMES: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

/// The string types that Java decodes. It writes values of other types in hexadecimal.
const STRINGS: [Tag; 6] = [
    Tag::Utf8String,
    Tag::PrintableString,
    Tag::T61String,
    Tag::Ia5String,
    Tag::GeneralString,
    Tag::BmpString,
];

/// The subject of a certificate cannot be converted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the subject of the certificate is malformed or not UTF-8")]
pub struct InvalidSubject;

/// The subject of a certificate in DER format.
///
/// # Errors
/// The certificate is malformed, or its subject is not UTF-8: replacement characters could give two
/// clients the same name.
pub fn subject(certificate: &[u8]) -> Result<String, InvalidSubject> {
    let (_, certificate) = X509Certificate::from_der(certificate).map_err(|_| InvalidSubject)?;
    format_name(certificate.subject())
}

/// The last component is first, as in RFC 2253.
fn format_name(name: &X509Name<'_>) -> Result<String, InvalidSubject> {
    let mut components = Vec::new();
    for component in name.iter_rdn() {
        let attributes: Result<Vec<_>, _> = component
            .iter()
            .map(|attribute| {
                format_attribute(&attribute.attr_type().to_id_string(), attribute.attr_value())
            })
            .collect();
        components.push(attributes?.join("+"));
    }
    components.reverse();
    Ok(components.join(","))
}

fn format_attribute(oid: &str, value: &Any<'_>) -> Result<String, InvalidSubject> {
    let short_name = SHORT_NAMES.iter().find(|(known, _)| *known == oid);
    match short_name {
        Some((_, name)) if STRINGS.contains(&value.header.tag()) => {
            let text = std::str::from_utf8(value.data).map_err(|_| InvalidSubject)?;
            Ok(format!("{name}={}", escape(text)))
        }
        Some((_, name)) => Ok(format!("{name}=#{}", hex(value)?)),
        None => Ok(format!("{oid}=#{}", hex(value)?)),
    }
}

/// Escapes special characters, and the spaces at the start and end.
fn escape(text: &str) -> String {
    let leading = text.len() - text.trim_start_matches(' ').len();
    let trailing = text.trim_end_matches(' ').len();
    let mut escaped = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        match c {
            '\0' => escaped.push_str("\\00"),
            ',' | '=' | '+' | '<' | '>' | '#' | ';' | '"' | '\\' => escaped.extend(['\\', c]),
            ' ' if at < leading || at >= trailing => escaped.push_str("\\ "),
            c => escaped.push(c),
        }
    }
    escaped
}

/// The DER encoding of a value, in hexadecimal.
fn hex(value: &Any<'_>) -> Result<String, InvalidSubject> {
    use x509_parser::asn1_rs::ToDer;
    let bytes = value.to_der_vec().map_err(|_| InvalidSubject)?;
    Ok(hex::encode(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(hex: &str) -> Result<String, InvalidSubject> {
        let der = hex::decode(hex).unwrap();
        format_name(&X509Name::from_der(&der).map_err(|_| InvalidSubject)?.1)
    }

    /// Encoded names and their text, from Java 17.
    const JAVA: &[(&str, &str)] = &[
        (
            "3063310b3009060355040613024445310f300d060355040813064265726c696e310f300d06035504071306\
             4265726c696e31143012060355040a130b4578616d706c6520496e63310c300a060355040b1303456e6731\
             0e300c06035504031305616c696365",
            "CN=alice,OU=Eng,O=Example Inc,L=Berlin,ST=Berlin,C=DE",
        ),
        (
            "304d31133011060a0992268993f22c6401191603636f6d31173015060a0992268993f22c64011916076578\
             616d706c65311d300a06035504031303612c62300f060a0992268993f22c640101130137",
            "CN=a\\,b+UID=7,DC=example,DC=com",
        ),
        (
            "3022310a300806035504031301783114301206092a864886f70d01090116056140622e63",
            "1.2.840.113549.1.9.1=#16056140622e63,CN=x",
        ),
        (
            "3025310e300c0603550409130531205761793113301106035504030c0a206c65616423696e6720",
            "CN=\\ lead\\#ing\\ ,STREET=1 Way",
        ),
        (
            "301a3118301606035504030c0f23686173683d657122715c623c3e3b",
            "CN=\\#hash\\=eq\\\"q\\\\b\\<\\>\\;",
        ),
        ("30143112301006035504030c094a6f73c3a920e4b8ad", "CN=José 中"),
        ("300b3109300706035504031300", "CN="),
        ("3000", ""),
        ("300f310d300b06035504031e0400610062", "CN=\\00a\\00b"),
        ("300e310c300a06035504030c03610062", "CN=a\\00b"),
        ("300c310a30080603550403020105", "CN=#020105"),
        ("300f310d300b06035504031c0400000061", "CN=#1c0400000061"),
        ("300e310c300a06035504031b0367656e", "CN=gen"),
        ("300f310d300b0603550403120431322033", "CN=#120431322033"),
        ("300c310a300806035504030c0120", "CN=\\ "),
        ("300e310c300a06035504030c03202020", "CN=\\ \\ \\ "),
        ("300e310c300a06035504030c03206120", "CN=\\ a\\ "),
    ];

    #[test]
    fn names_are_written_as_in_java() {
        for (der, text) in JAVA {
            assert_eq!(name(&der.replace(' ', "")).as_deref(), Ok(*text), "{der}");
        }
    }

    #[test]
    fn a_name_that_is_not_utf8_is_rejected() {
        assert_eq!(name("300d310b300906035504031402e978"), Err(InvalidSubject));
    }

    proptest::proptest! {
        #[test]
        fn arbitrary_certificates_cause_no_panic(bytes: Vec<u8>) {
            let _ = subject(&bytes);
        }
    }
}
