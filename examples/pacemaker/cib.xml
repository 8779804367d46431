<!-- The resource "service" prefers node 3, then node 2. The fencing device prefers node 3 too: that node stops last, so no
     resource moves while Pacemaker shuts down. -->
<cib validate-with="pacemaker-3.0" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <nvpair id="fencing-enabled" name="stonith-enabled" value="true"/>
        <nvpair id="first-election" name="dc-deadtime" value="4s"/>
      </cluster_property_set>
    </crm_config>
    <!-- Pacemaker 3.0.0 can fence only from nodes that were listed here when they started. -->
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
      <node id="3" uname="node3"/>
    </nodes>
    <resources>
      <primitive id="fencing" class="stonith" type="fence_quorate"/>
      <primitive id="service" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_location id="first" rsc="service" node="node3" score="200"/>
      <rsc_location id="second" rsc="service" node="node2" score="100"/>
      <rsc_location id="device" rsc="fencing" node="node3" score="100"/>
    </constraints>
  </configuration>
  <status/>
</cib>
