# Kvorum.Kv and Kvorum.Node are mostly public for the server's sake. The reference has the types that users of an
# embedded node meet. The first rule that matches decides.
apiRules:
  - include:
      uidRegex: ^Kvorum\.Node\.(IKvorum|Consistency|Impairment|LeaseStatus|Member\w+|Node(Role|Status)|Watch(er|Options|Progress)|\w+Exception)$
      type: Type
  - include:
      uidRegex: ^Kvorum\.Kv\.(Alarm\w*|Append|Command(Result|Status)?|Compact|Compare\w*|DeleteRange|Hash\w+|Key(Event|Range|Value)|Lease(Grant|Renew|Revoke|View)|Put|Range(Query|Result)|Revision|Sort\w+|Txn\w*)$
      type: Type
  - exclude:
      uidRegex: ^Kvorum\.(Kv|Node)\.\w+$
      type: Type
  # Every page would list these as inherited.
  - exclude:
      uidRegex: ^System\.(Object|ValueType|Exception)\.
      type: Member
