namespace Kvorum.Server;

/// <summary>The server's background work, by the name that the log shows.</summary>
internal enum Job
{
    Archive,
    ArchiveCheck,
    ArchiveFullBackup,
    ArchiveLog,
    AuditFlush,
    AuthMonitor,
    CertificateReload,
    DashboardMetrics,
    LabAction,
    LabDelay,
    LabExpiry,
    LabSync,
    LabUpkeep,
    MemberSecret,
    MembershipWatch,
    MemoryBudget,
    Mirror,
    PeerDial,
    PeerReverseDial,
    PeerUrlUpdate,
    ReplacementWatch,
    RestoreRecord,
    ScheduledBackup,
    SelfCheck,
    SplitCheck,
    StreamGuards,
}
