<!-- One primary with the floating address, and two standbys. node.sh fills in @BINDIR@. -->
<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <nvpair id="first-election" name="dc-deadtime" value="4s"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <primitive id="fencing" class="stonith" type="fence_quorate"/>
      <primitive id="address" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="address-settings">
          <nvpair id="ip" name="ip" value="192.0.2.100"/>
          <nvpair id="netmask" name="cidr_netmask" value="24"/>
        </instance_attributes>
      </primitive>
      <clone id="databases">
        <meta_attributes id="databases-settings">
          <nvpair id="promotable" name="promotable" value="true"/>
          <nvpair id="notify" name="notify" value="true"/>
        </meta_attributes>
        <primitive id="database" class="ocf" provider="heartbeat" type="pgsqlms">
          <instance_attributes id="database-settings">
            <nvpair id="bindir" name="bindir" value="@BINDIR@"/>
            <nvpair id="pgdata" name="pgdata" value="/var/lib/postgresql/data"/>
            <nvpair id="pghost" name="pghost" value="/run/postgresql"/>
          </instance_attributes>
          <operations>
            <op id="monitor-primary" name="monitor" role="Promoted" interval="5s" timeout="60s"/>
            <op id="monitor-standby" name="monitor" role="Unpromoted" interval="30s" timeout="60s"/>
            <op id="start" name="start" interval="0" timeout="60s"/>
            <op id="stop" name="stop" interval="0" timeout="60s"/>
            <op id="promote" name="promote" interval="0" timeout="60s"/>
            <op id="demote" name="demote" interval="0" timeout="120s"/>
            <op id="notification" name="notify" interval="0" timeout="60s"/>
          </operations>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_colocation id="address-with-primary" rsc="address" with-rsc="databases" with-rsc-role="Promoted" score="INFINITY"/>
      <!-- The address stays until the demotion has ended, so that the standbys receive the last records.
           A mandatory order would block its stop for ever if a transition ends between the two. -->
      <rsc_order id="promote-first" first="databases" first-action="promote" then="address" then-action="start" symmetrical="false"/>
      <rsc_order id="demote-first" kind="Optional" first="databases" first-action="demote" then="address" then-action="stop" symmetrical="false"/>
    </constraints>
  </configuration>
  <status/>
</cib>
