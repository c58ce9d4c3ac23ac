//! The source of a mirror, and the options that select what is copied from it.

use chronik_admin::mirrors::{Definition, Selection};
use chronik_client::{Client, Options, Topics};
use clap::Args;
use clap_complete::ArgValueCandidates;

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    options::Global,
    profile::{self, Profiles},
    units::parse_size,
};

const HELP: &str = "--from takes HOST:PORT, or a profile with TLS and a login (`chronik profile \
                    set NAME -b HOST:PORT --set KEY=VALUE`).";

/// What a new mirror copies.
#[derive(Args, Debug)]
pub(super) struct CopyArgs {
    /// The cluster to copy, which is only read: its addresses, or a profile with TLS and SASL
    #[arg(long, value_name = "HOST:PORT,…|PROFILE", add = ArgValueCandidates::new(profile::candidates))]
    pub from: String,
    /// Copy only topics whose whole name matches a regular expression; can be repeated
    #[arg(long = "match", value_name = "REGEX")]
    include: Vec<String>,
    /// Leave out topics whose whole name matches a regular expression; can be repeated
    #[arg(long, value_name = "REGEX")]
    exclude: Vec<String>,
    /// Limit of the copy in bytes per second, such as 50MB
    #[arg(long, value_name = "SIZE", value_parser = parse_rate)]
    pub max_rate: Option<i64>,
    /// Do not copy ACLs and quotas
    #[arg(long)]
    pub no_acls: bool,
}

impl CopyArgs {
    pub fn selection(&self) -> Result<Selection> {
        selection(&self.include, &self.exclude)
    }

    pub fn definition<'d>(&'d self, source: &'d Options) -> Definition<'d> {
        Definition {
            source: Some(source),
            include: Some(&self.include),
            exclude: Some(&self.exclude),
            max_bytes_per_second: self.max_rate,
            copies_acls: Some(!self.no_acls),
        }
    }
}

pub(super) fn selection(include: &[String], exclude: &[String]) -> Result<Selection> {
    Selection::new(include, exclude).map_err(|error| {
        Failure::usage(error.to_string())
            .help("--match and --exclude take regular expressions, such as 'orders-.*'.")
    })
}

pub(super) fn parse_rate(text: &str) -> Result<i64, String> {
    Ok(i64::try_from(parse_size(text.trim_end_matches("/s"))?).unwrap_or(i64::MAX))
}

/// The options of `--from`. The source gets no login or other property of the local cluster.
pub(super) fn options(context: &Context, from: &str) -> Result<Options> {
    let is_profile =
        !from.contains(':') && Profiles::read(&context.env)?.profiles.contains_key(from);
    let global = Global {
        bootstrap: (!is_profile).then(|| from.to_owned()),
        profile: is_profile.then(|| from.to_owned()),
        timeout: Some(context.connection_options().timeout),
        ..Global::default()
    };
    Ok(Context::new(&global).map_err(of_source)?.options().clone())
}

/// The same for a login that the brokers of a mirror will use.
pub(super) fn options_for_brokers(context: &Context, from: &str) -> Result<Options> {
    let options = options(context, from)?;
    if options.connection.security.personal_login().is_some() {
        return Err(Failure::usage("a mirror cannot use the login of `chronik login`")
            .help("Give `--from` a profile with a password, a certificate or a client secret."));
    }
    Ok(options)
}

/// Connects to the source. A listener that requires a login reveals this only at the first request.
pub(super) async fn connect(context: &Context, options: &Options) -> Result<Client> {
    let connecting = async {
        let client = Client::connect(&context.env, options.clone()).await?;
        client.metadata(Topics::None).await?;
        Ok(client)
    };
    connecting.await.map_err(|failure: Failure| match failure.exit {
        Exit::Unreachable => of_source(failure).help(HELP),
        _ => of_source(failure),
    })
}

fn of_source(failure: Failure) -> Failure {
    Failure { message: format!("source: {}", failure.message), ..failure }
}
