namespace Kvorum.Client;

/// <summary>What a permission allows. The values are those of etcd's API.</summary>
public enum PermissionType
{
    Read = 0,
    Write = 1,
    ReadWrite = 2,
}

/// <summary>A role's access to a range of keys.</summary>
public sealed record RolePermission(PermissionType Type, KeyRange Range);
