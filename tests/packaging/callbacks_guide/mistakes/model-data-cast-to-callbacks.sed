# A model structure is passed to votequorum_initialize(), which shifts every callback.
# Message: was NULL when
s/votequorum_callbacks_t callbacks/votequorum_model_v1_data_t callbacks/
s/&callbacks)/(votequorum_callbacks_t *)\&callbacks)/
