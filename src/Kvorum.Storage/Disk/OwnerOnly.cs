using System.Runtime.Versioning;
using System.Security.AccessControl;
using System.Security.Principal;

namespace Kvorum.Storage;

/// <summary>Protects files from other users: by mode on Unix, and by access control list on Windows.</summary>
public static class OwnerOnly
{
    /// <summary>Opens a file for writing. If that creates it, only its owner and administrators have access.</summary>
    public static FileStream Open(string path, FileMode mode, FileAccess access, FileShare share)
    {
        if (!OperatingSystem.IsWindows())
        {
            return new FileStream(path, new FileStreamOptions
            {
                Mode = mode,
                Access = access,
                Share = share,
                BufferSize = 0,
                UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
            });
        }

        var security = new FileSecurity();
        Protect(security, InheritanceFlags.None);
        var rights = FileSystemRights.Write | (access is FileAccess.ReadWrite ? FileSystemRights.Read : 0);
        var file = new FileInfo(path).Create(mode, rights, share, bufferSize: 1, FileOptions.None, security);
        if (mode is FileMode.Append && file.CanSeek)
        {
            file.Seek(0, SeekOrigin.End); // This overload opens an existing file at its start.
        }

        return file;
    }

    /// <summary>
    /// Stops a directory from inheriting access for all users, as it does under C:\ or C:\ProgramData. Rights that an
    /// operator granted on the directory itself, or to specific accounts on a parent, are kept.
    /// </summary>
    [SupportedOSPlatform("windows")]
    internal static void Restrict(DirectoryInfo directory)
    {
        WellKnownSidType[] everybody =
            [WellKnownSidType.WorldSid, WellKnownSidType.AuthenticatedUserSid, WellKnownSidType.BuiltinUsersSid];
        var security = directory.GetAccessControl(AccessControlSections.Access);
        var inherited = security.GetAccessRules(false, true, typeof(SecurityIdentifier)).Cast<FileSystemAccessRule>()
            .ToLookup(rule => everybody.Any(((SecurityIdentifier)rule.IdentityReference).IsWellKnown));
        if (!inherited[true].Any())
        {
            return;
        }

        Protect(security, InheritanceFlags.ContainerInherit | InheritanceFlags.ObjectInherit);
        foreach (var rule in inherited[false])
        {
            // Unlike the constructor, the factory accepts the generic rights that inherited entries may have.
            security.AddAccessRule((FileSystemAccessRule)security.AccessRuleFactory(
                rule.IdentityReference, (int)rule.FileSystemRights, isInherited: false, rule.InheritanceFlags,
                rule.PropagationFlags, rule.AccessControlType));
        }

        directory.SetAccessControl(security);
    }

    [SupportedOSPlatform("windows")]
    private static void Protect(FileSystemSecurity security, InheritanceFlags inheritance)
    {
        using var identity = WindowsIdentity.GetCurrent();
        var system = new SecurityIdentifier(WellKnownSidType.LocalSystemSid, null);
        var administrators = new SecurityIdentifier(WellKnownSidType.BuiltinAdministratorsSid, null);
        security.SetAccessRuleProtection(isProtected: true, preserveInheritance: false);
        foreach (var owner in (SecurityIdentifier[])[identity.User ?? system, system, administrators])
        {
            security.AddAccessRule(
                new(owner, FileSystemRights.FullControl, inheritance, PropagationFlags.None, AccessControlType.Allow));
        }
    }
}
