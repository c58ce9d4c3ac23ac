//! Entries and members in the requests for mirrors.

use chronik_protocol::messages::{MirrorAcl, MirrorMember};
use chronik_security::acl::{Acl, Operation, PatternType, Permission, ResourceType, RoleEntry};

/// An entry for a response.
#[must_use]
pub fn encode_acl(acl: &Acl) -> MirrorAcl<'static> {
    MirrorAcl {
        resource_type: acl.resource_type.code(),
        pattern_type: acl.pattern_type.code(),
        resource: acl.resource.to_string().into(),
        principal: acl.principal.to_string().into(),
        host: acl.host.to_string().into(),
        operation: acl.operation.code(),
        permission: acl.permission.code(),
    }
}

/// The entry of a response; `None` if it has a code of a later release.
#[must_use]
pub fn decode_acl(acl: &MirrorAcl<'_>) -> Option<Acl> {
    Some(Acl {
        resource_type: ResourceType::from_code(acl.resource_type)?,
        pattern_type: PatternType::from_code(acl.pattern_type)?,
        resource: (*acl.resource).into(),
        principal: (*acl.principal).into(),
        host: (*acl.host).into(),
        operation: Operation::from_code(acl.operation)?,
        permission: Permission::from_code(acl.permission)?,
    })
}

/// A member for a response; `None` for a role itself.
#[must_use]
pub fn encode_member(entry: &RoleEntry) -> Option<MirrorMember<'static>> {
    let member = entry.member.as_deref()?.to_owned().into();
    Some(MirrorMember { role: entry.role.to_string().into(), member })
}

/// The member of a response.
#[must_use]
pub fn decode_member(member: &MirrorMember<'_>) -> RoleEntry {
    RoleEntry { role: (*member.role).into(), member: Some((*member.member).into()) }
}
