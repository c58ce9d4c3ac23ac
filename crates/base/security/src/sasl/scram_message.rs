//! Messages of SCRAM (RFC 5802), as far as clients send them.

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::LoginError;

/// The first message of the client: `n,[a=authorization ID],n=user,r=nonce[,extensions]`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ClientFirst<'m> {
    pub user: String,
    pub authorization_id: String,
    pub nonce: &'m str,
    pub token_auth: bool,
    /// The message without the channel binding flag; part of the signed text.
    pub bare: &'m str,
}

/// The last message of the client: `c=…,r=nonce,p=proof`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ClientFinal<'m> {
    pub nonce: &'m str,
    pub proof: Vec<u8>,
    /// The message without the proof; part of the signed text.
    pub without_proof: &'m str,
}

impl<'m> ClientFirst<'m> {
    pub(super) fn parse(message: &'m [u8]) -> Result<Self, LoginError> {
        parse_first(message).ok_or(LoginError::Malformed)
    }
}

fn parse_first(message: &[u8]) -> Option<ClientFirst<'_>> {
    // Channel binding is not supported.
    let text = std::str::from_utf8(message).ok()?.strip_prefix("n,")?;
    let (authorization_id, bare) = text.split_once(',')?;
    let authorization_id = match authorization_id.strip_prefix("a=") {
        Some(id) => unescape(id)?,
        None if authorization_id.is_empty() => String::new(),
        None => return None,
    };
    let mut attributes = bare.split(',');
    let user = unescape(attributes.next()?.strip_prefix("n=")?)?;
    let nonce = attributes.next()?.strip_prefix("r=").filter(|nonce| !nonce.is_empty())?;
    let token_auth = attributes.any(|extension| extension.eq_ignore_ascii_case("tokenauth=true"));
    Some(ClientFirst { user, authorization_id, nonce, token_auth, bare })
}

/// Decodes a name, in which `=2C` is a comma and `=3D` is an equals sign.
fn unescape(name: &str) -> Option<String> {
    let mut parts = name.split('=');
    let mut text = parts.next()?.to_owned();
    for part in parts {
        let (c, rest) = match (part.strip_prefix("2C"), part.strip_prefix("3D")) {
            (Some(rest), _) => (',', rest),
            (_, Some(rest)) => ('=', rest),
            (None, None) => return None,
        };
        text.push(c);
        text.push_str(rest);
    }
    Some(text)
}

impl<'m> ClientFinal<'m> {
    pub(super) fn parse(message: &'m [u8]) -> Result<Self, LoginError> {
        parse_final(message).ok_or(LoginError::Malformed)
    }
}

fn parse_final(message: &[u8]) -> Option<ClientFinal<'_>> {
    let text = std::str::from_utf8(message).ok()?;
    let (without_proof, proof) = text.rsplit_once(",p=")?;
    let mut attributes = without_proof.split(',');
    // The value is not compared, because franz-go always sends that of the authorization ID "".
    attributes.next()?.strip_prefix("c=")?;
    let nonce = attributes.next()?.strip_prefix("r=")?;
    let proof = STANDARD.decode(proof).ok()?;
    Some(ClientFinal { nonce, proof, without_proof })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unescaped() {
        let message = ClientFirst::parse(b"n,a=a=2Cb,n=x=3D=2C,r=abc,tokenauth=true").unwrap();
        assert_eq!((message.user.as_str(), message.authorization_id.as_str()), ("x=,", "a,b"));
        assert!(message.token_auth);
        assert_eq!(message.bare, "n=x=3D=2C,r=abc,tokenauth=true");
    }

    #[test]
    fn malformed_messages_are_rejected() {
        for message in
            ["", "n,,n=x", "p=x,,n=x,r=a", "n,b,n=x,r=a", "n,,n=x,r=", "n,,n=a=b,r=a", "n,,r=a,n=x"]
        {
            assert!(ClientFirst::parse(message.as_bytes()).is_err(), "{message}");
        }
        for message in ["", "c=biws,r=a", "r=a,p=AA==", "c=biws,r=a,p=!"] {
            assert!(ClientFinal::parse(message.as_bytes()).is_err(), "{message}");
        }
    }
}
