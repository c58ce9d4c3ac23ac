//! Further parameters of the request with which a person logs in at an identity provider.

/// The parameters that the program sets itself. Another value would break the login, or its protection.
const RESERVED: [&str; 10] = [
    "client_id",
    "client_secret",
    "code_challenge",
    "code_challenge_method",
    "nonce",
    "redirect_uri",
    "response_mode",
    "response_type",
    "scope",
    "state",
];

/// Names and values that a provider needs besides the standard ones, such as `audience` of Auth0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoginParameters(Vec<(String, String)>);

/// A text that is not a list of parameters.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidParameter {
    /// A part has no name or no value.
    #[error("`{0}` is not of the form NAME=VALUE; separate parameters with spaces")]
    Form(String),
    /// The program sets this parameter itself.
    #[error("the parameter {0} belongs to the login itself; remove it")]
    Reserved(String),
}

impl LoginParameters {
    /// Parses `NAME=VALUE`, separated by spaces like scopes. A value is not encoded, and can contain `=`.
    ///
    /// # Errors
    /// See [`InvalidParameter`].
    pub fn parse(text: &str) -> Result<Self, InvalidParameter> {
        let parse = |part: &str| match part.split_once('=') {
            Some((name, _)) if RESERVED.contains(&name) => {
                Err(InvalidParameter::Reserved(name.to_owned()))
            }
            Some((name, value)) if !name.is_empty() && !value.is_empty() => {
                Ok((name.to_owned(), value.to_owned()))
            }
            _ => Err(InvalidParameter::Form(part.to_owned())),
        };
        text.split_whitespace().map(parse).collect::<Result<_, _>>().map(Self)
    }

    /// The names and values, as fields of a query or a form.
    pub fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_have_a_name_and_a_value_and_replace_none_of_the_login() {
        let parsed = LoginParameters::parse(" audience=https://a/?b=c,d  prompt=login").unwrap();
        let expected = [("audience", "https://a/?b=c,d"), ("prompt", "login")];
        assert_eq!(Vec::from_iter(parsed.fields()), expected);

        for text in ["audience", "audience=", "=a", "audience = a"] {
            assert!(
                matches!(LoginParameters::parse(text), Err(InvalidParameter::Form(_))),
                "{text}"
            );
        }
        let reserved = InvalidParameter::Reserved("redirect_uri".to_owned());
        assert_eq!(LoginParameters::parse("a=b redirect_uri=c"), Err(reserved));
    }
}
