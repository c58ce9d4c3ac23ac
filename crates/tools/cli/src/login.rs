//! `chronik login` and `chronik logout`: the login of a person at the identity provider of a profile.

use chronik_client::{DeviceLogin, LoginError, PersonalLogin, Topics, oidc::OidcError};
use chronik_env::Env;
use clap::Args;

use crate::{
    browser::open_browser,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    import,
    options::Global,
    output::{Output, warn, write_error},
    profile::{Profiles, login_file},
    properties,
    security::tokens::{CLIENT_ID, ISSUER, PARAMETERS, SCOPE, TRUST_STORE, URL},
};

const NEW_PROFILE: &str = "Add `-P NAME`. `chronik profile set NAME -b HOST:PORT --set \
             security.protocol=SASL_SSL` creates a profile.";

/// Arguments of `login`.
#[derive(Args, Debug)]
pub struct LoginArgs {
    /// URL of the OpenID Connect provider; the profile keeps this and the next four options
    #[arg(long, value_name = "URL")]
    issuer: Option<String>,
    /// ID of the command line at the provider
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// Scopes to request, separated by spaces; the default is openid
    #[arg(long)]
    scope: Option<String>,
    /// Further parameters of the login, separated by spaces, such as audience=API for Auth0
    #[arg(long, value_name = "NAME=VALUE")]
    parameters: Option<String>,
    /// Certificate of the provider's CA, if the operating system does not trust it
    #[arg(long, value_name = "FILE")]
    ca: Option<String>,
    /// Only print the address of the login page
    #[arg(long)]
    no_browser: bool,
    /// Print a valid access token of the existing login, for other programs
    #[arg(long, conflicts_with_all = ["issuer", "client_id", "scope", "parameters", "ca", "no_browser"])]
    print_token: bool,
}

pub(crate) async fn log_in(global: &Global, args: &LoginArgs) -> Result<()> {
    if args.print_token {
        return print_token(&Context::new(global)?).await;
    }

    let env = Env::real();
    let name = profile_name(&env, global)?;
    let context = Context::with_profiles(global, &changed_profiles(&env, &name, args)?)?;
    let login = personal_login(&context)?;

    let device = DeviceLogin::start(&env, login.client.clone()).await?;
    // Also with `--quiet`, because the login cannot complete without these lines.
    write_error(&format!("Open {}\nand confirm the code {}.\n", device.url, device.user_code));
    if !args.no_browser {
        open_browser(&context.output, &device.url);
    }
    let tokens = device.wait(&env).await?.ok_or_else(|| {
        Failure::new(Exit::NotAuthorized, "the code has expired").help("Run the command again.")
    })?;

    if tokens.refresh.is_none() {
        let text = "the provider has issued no refresh token, so the login ends with its first \
                    token; some providers need `--scope 'openid offline_access'`";
        warn(&[text.to_owned()]);
    }
    // The profiles are read again, because another command can have changed them during the wait.
    changed_profiles(&env, &name, args)?.write(&env)?;
    login.save(tokens).await?;

    check_cluster(&context).await.map_err(after_login)?;
    context.output.message(&format!("Logged in at {} for profile {name}.\n", login.client.issuer))
}

pub(crate) async fn log_out(global: &Global) -> Result<()> {
    let env = Env::real();
    let output = Output::new(global);
    let name = profile_name(&env, global)?;

    // The file goes first, so that a wrong setting or an unavailable provider does not keep it.
    let Some(saved) = login_file(&env, &name)?.remove().await? else {
        return output.message(&format!("Profile {name} has no login.\n"));
    };

    let revocation = async {
        let login = personal_login(&Context::new(global)?)?;
        login.revoke(saved).await.map_err(Failure::from)
    };
    if let Err(failure) = revocation.await {
        let reason = failure.message;
        warn(&[format!("the tokens are deleted, but the provider has not revoked them: {reason}")]);
    }
    output.message(&format!("Logged out of profile {name}.\n"))
}

/// The profile that other commands with these options use.
fn profile_name(env: &Env, global: &Global) -> Result<String> {
    let profiles = Profiles::read(env)?;
    let current = profiles.current.clone().filter(|_| global.bootstrap.is_none());
    let name = global.profile.clone().or(current).ok_or_else(|| {
        Failure::usage("a login belongs to a profile, but none is selected").help(NEW_PROFILE)
    })?;

    profiles.get(&name)?;
    Ok(name)
}

/// The stored profiles, with the options of the command in that of the login.
fn changed_profiles(env: &Env, name: &str, args: &LoginArgs) -> Result<Profiles> {
    let mut profiles = Profiles::read(env)?;
    let mut profile = profiles.get(name)?.clone();

    let has_other_login = profile.properties.iter().any(|(key, value)| match key.as_str() {
        "sasl.mechanism" => !value.eq_ignore_ascii_case("OAUTHBEARER"),
        key => ["sasl.password", URL].contains(&key),
    });
    if has_other_login {
        return Err(Failure::usage(format!(
            "profile {name} has another login, which would be lost"
        ))
        .help(NEW_PROFILE));
    }

    let options = [
        (ISSUER, &args.issuer),
        (CLIENT_ID, &args.client_id),
        (SCOPE, &args.scope),
        (PARAMETERS, &args.parameters),
        (TRUST_STORE, &args.ca),
    ];
    for (property, value) in options {
        let Some(mut value) = value.clone() else { continue };
        import::make_absolute(env, property, &mut value, None);
        properties::set(&mut profile.properties, property, &value)?;
    }
    if !profile.properties.contains_key(ISSUER) {
        return Err(Failure::usage(format!("profile {name} has no identity provider"))
            .help("Add `--issuer URL --client-id ID` to the first login."));
    }

    properties::set(&mut profile.properties, "sasl.mechanism", "OAUTHBEARER")?;
    profiles.profiles.insert(name.to_owned(), profile);
    Ok(profiles)
}

fn personal_login(context: &Context) -> Result<PersonalLogin> {
    context.connection_options().security.personal_login().cloned().ok_or_else(|| {
        Failure::new(Exit::Configuration, "the profile does not use SASL with a personal login")
            .help("Run `chronik profile set NAME --set security.protocol=SASL_SSL`.")
    })
}

async fn print_token(context: &Context) -> Result<()> {
    let tokens = context.connection_options().security.tokens.as_ref();
    let token = tokens.ok_or(LoginError::NotLoggedIn)?.bearer().await;
    let token = token.map_err(|reason| Failure::new(Exit::NotAuthorized, reason))?;
    context.output.text(&format!("{}\n", token.expose()))
}

/// Uses the token once, because the provider also issues tokens that the cluster rejects.
async fn check_cluster(context: &Context) -> Result<()> {
    context.client().await?.metadata(Topics::None).await?;
    Ok(())
}

fn after_login(mut failure: Failure) -> Failure {
    failure.message =
        format!("logged in at the provider, but not at the cluster: {}", failure.message);
    match failure.exit {
        Exit::NotAuthorized => failure.help(
            "The cluster needs a signed token (JWT) with an audience in \
             sasl.oauthbearer.expected.audience. Providers issue one for a scope of the cluster \
             (`--scope`), or with `--parameters audience=API`.",
        ),
        _ => failure,
    }
}

impl From<OidcError> for Failure {
    fn from(error: OidcError) -> Self {
        let (exit, help) = match &error {
            OidcError::Failed { .. } => (
                Exit::Failed,
                "Check `--issuer`. `--ca FILE` names a private authority of the provider.",
            ),
            OidcError::OtherIssuer(_) => {
                (Exit::Configuration, "Set `--issuer` to exactly this value.")
            }
            OidcError::Refused { code, .. } if code == "access_denied" => {
                (Exit::NotAuthorized, "Run the command again, and confirm the login.")
            }
            OidcError::Refused { .. } | OidcError::Missing(_) => (
                Exit::Configuration,
                "Check `--issuer`, `--client-id` and `--scope`. The client needs the device \
                 authorization grant at the provider.",
            ),
        };
        Self::new(exit, error.to_string()).help(help)
    }
}

impl From<LoginError> for Failure {
    fn from(error: LoginError) -> Self {
        let exit = match error {
            LoginError::NotLoggedIn | LoginError::Expired => Exit::NotAuthorized,
            LoginError::NotRenewed(_) | LoginError::File { .. } => Exit::Failed,
        };
        Self::new(exit, error.to_string())
    }
}
